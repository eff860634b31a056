"""Finds a `$ref` that confluent-kafka for Python does not resolve as a registry does.

That client keeps all imported schemas in one table, under the names of their references and under their `$id`.
It joins each `$ref` with the name by which it has reached the current schema, and looks the result up in that table.
So if `common/price.json` refers to `money.json`, it looks for `common/money.json`, but has only `money.json`.

Subschemas that have their own `$id` are not examined.
"""

from collections.abc import Iterator
from urllib.parse import urljoin

from pykbroker.workbench.schemas.json_schema.document import DEFAULT_DRAFT, Document
from pykbroker.workbench.schemas.json_schema.nodes import Node
from pykbroker.workbench.schemas.json_schema.schema import JsonSchema


def unresolved_ref(schema: JsonSchema) -> str | None:
    """Returns the first `$ref` for which the client finds no schema, or a wrong one."""
    main = schema.document
    named = _named(main, {})
    table = {urljoin(name, _id_of(each, DEFAULT_DRAFT)): each for name, each in named.items()} | named
    start = _id_of(main, 2020)  # the client validates with the newest draft by default
    table[start] = main
    places = [(schema.root, main, start)]
    seen = set(places)
    for node, document, base in places:
        if node.source is not document.root and not node.facts.get("$id", "#").startswith("#"):
            continue
        following = [(child, document, base) for child in _subschemas(node)]
        if "$ref" in node.lists and "$ref" in node.source:
            ref = node.source["$ref"]
            other, target = document.resolve(node.source, ref)
            if other is not document:
                uri = urljoin(base, ref.partition("#")[0])
                if uri not in table or (table[uri] is not other and table[uri].root != other.root):
                    return str(ref)
                base = uri
            if other is not document or ref.startswith("#"):
                following += [(child, other, base) for child in node.lists["$ref"] if child.source is target]
        places += [place for place in following if place not in seen]
        seen.update(following)
    return None


def _named(document: Document, cache: dict[Document, dict[str, Document]]) -> dict[str, Document]:
    """Returns the direct and indirect references by name. As in the client, the last one with a name wins."""
    if document not in cache:
        cache[document] = {}
        for name, other in document.references.items():
            cache[document] |= _named(other, cache) | {name: other}
    return cache[document]


def _id_of(document: Document, default_draft: int) -> str:
    """Returns the `$id`, which has no effect next to a `$ref` before draft 2019-09."""
    has_ref = isinstance(document.root, dict) and "$ref" in document.root
    return "" if has_ref and (document.draft or default_draft) < 2019 else document.uri


def _subschemas(node: Node) -> Iterator[Node]:
    """Yields the subschemas that apply to a value or its parts without a `$ref`."""
    yield from node.child.values()
    for keyword, children in node.lists.items():
        if keyword != "$ref":
            yield from children
    for keyword, members in node.maps.items():
        if keyword not in ("$defs", "definitions"):
            yield from members.values()
