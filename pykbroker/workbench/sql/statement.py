"""Finds the tables and the names in a query. It looks for no mistakes: those are DuckDB's to report."""

import re
from collections.abc import Iterable
from typing import Any, Final, NamedTuple

from pykbroker.text import words
from pykbroker.workbench.sql.model import LATEST, QueryError

# The others read files, change settings, or hide a query in a string.
_TABLE_FUNCTIONS: Final = ("generate_series", "json_each", "json_tree", "range", "repeat", "unnest")
_READING_NODES: Final = ("SELECT_NODE", "SET_OPERATION_NODE", "RECURSIVE_CTE_NODE", "CTE_NODE")  # WITH allows COPY too
KEYWORDS: Final = frozenset(  # those that cannot be a name without quotes
    """all analyse analyze and anti any array as asc asof asymmetric at authorization binary both by case cast check
    collate collation column columns concurrently constraint create cross default deferrable desc describe distinct do
    else end except false fetch for foreign freeze from full generated glob group having ilike in initially inner
    intersect into is isnull join lambda lateral leading left like limit map natural not notnull null offset on only
    or order outer overlaps pivot pivot_longer pivot_wider placing positional primary qualify references returning
    right select semi show similar some struct summarize symmetric table tablesample then to trailing true try_cast
    tuple union unique unpack unpivot using variadic verbose when where window with""".split()  # noqa: SIM905 (a list is longer)
)
_QUOTED: Final = re.compile(r""""[^"]*"|'[^']*'""")


class TableName(NamedTuple):
    topic: str
    is_latest: bool


class Statement:
    """One SELECT, from the tree of DuckDB's json_serialize_sql(). The constructor raises QueryError.

    `names` has each word that may be a column, as it is spelt. `has_star` is true for `*`. `uses_all_fields` is true
    if the query computes with fields that it does not name, as a natural join does.
    """

    def __init__(self, tree: dict[str, Any]) -> None:
        self.tables: dict[TableName, None] = {}
        self.has_star = self.uses_all_fields = False
        self._aliases: dict[str, set[str]] = {}  # the topics that each may stand for
        self._references: set[tuple[str, ...]] = set()
        self._values: set[str] = set()  # the last word of each reference, which is a whole row if it is an alias
        if len(tree.get("statements", ())) != 1:
            raise QueryError("the query must be one SELECT. A PIVOT is one only if it lists its values with IN")
        pending: list[tuple[Any, frozenset[str]]] = [(tree["statements"], frozenset())]
        while pending:
            node, ctes = pending.pop()
            if isinstance(node, list):
                pending += [(item, ctes) for item in reversed(node)]
            elif isinstance(node, dict):
                if node.get("type") == "RECURSIVE_CTE_NODE":
                    ctes |= {node["cte_name"].lower()}
                for cte in node.get("cte_map", {}).get("map", ()):
                    pending.append((cte["value"], ctes))
                    ctes |= {cte["key"].lower()}
                self._visit(node, ctes)
                if "null_order" in node and node["expression"]["type"] == "STAR" and "expr" not in node["expression"]:
                    continue  # ORDER BY ALL uses only what is selected
                pending += [(inner, ctes) for name, inner in reversed(node.items()) if name != "cte_map"]
        self.uses_all_fields |= not self._values.isdisjoint(self._aliases)
        self.names = {name for reference in self._references for name in reference}
        self._folded = {topic: self._names_for(topic) for topic, _ in self.tables}

    def _names_for(self, topic: str) -> set[str]:
        """Leaves out a name such as `p.id` if `p` is another topic. `p` may also be a struct of this one.

        With `*`, a subquery may pass this topic's fields on under any name.
        """
        names: set[str] = set()
        for reference in self._references:
            is_other = not self.has_star and topic not in self._aliases.get(reference[0].lower(), {topic})
            names.update(map(str.lower, reference[:1] if is_other else reference))
        return names

    def mentions(self, column: str, topic: str) -> bool:
        return column.lower() in self._folded[topic]

    def needs(self, column: str, topic: str) -> bool:
        return self.has_star or self.uses_all_fields or self.mentions(column, topic)

    def _visit(self, node: dict[str, Any], ctes: frozenset[str]) -> None:
        kind, path = node.get("type"), node.get("qualified_name", {}).get("path", [])
        if kind == "BASE_TABLE" and not (len(path) == 1 and path[0].lower() in ctes):
            is_latest = len(path) > 1 and path[0].lower() == LATEST
            if len(path) > 1 + is_latest:
                topic = ".".join(path[is_latest:])
                raise QueryError(f"a topic's name with a dot needs quotes: {f'{LATEST}.' * is_latest}{quoted(topic)}")
            self.tables[TableName(path[-1], is_latest)] = None
            self._aliases.setdefault((node.get("alias") or path[-1]).lower(), set()).add(path[-1])
            self.uses_all_fields |= bool(node.get("column_name_alias"))
        elif kind == "TABLE_FUNCTION" and (name := node["function"]["function_name"]).lower() not in _TABLE_FUNCTIONS:
            allowed = words.listed(_TABLE_FUNCTIONS)
            raise QueryError(f"a query cannot call {words.name(name)}. It reads only topics, and {allowed}")
        elif isinstance(kind, str) and kind.endswith("_NODE") and kind not in _READING_NODES:
            raise QueryError("the query must be one SELECT")
        elif kind == "SHOW_REF" and not node.get("query"):
            raise QueryError("the query must be one SELECT. `describe TOPIC` lists the columns of a topic")
        elif kind == "COLUMN_REF":
            self._references.add(tuple(node["column_names"]))
            self._values.add(node["column_names"][-1].lower())
        elif kind == "FUNCTION" and path[:-1]:
            self._references.add(tuple(path[:-1]))  # as in status.lower()
        elif kind == "JOIN":
            self._references.update(zip(node.get("using_columns", ())))
        self.has_star |= kind == "STAR"
        self.uses_all_fields |= (
            kind in ("PIVOT", "POSITIONAL_REFERENCE")
            or node.get("ref_type") == "NATURAL"
            or (kind == "STAR" and bool(node.get("columns")))
        )


def quoted(name: str) -> str:
    """Returns the name of a topic or a column as a query must spell it."""
    if re.fullmatch(r"[^\W\d]\w*", name) and name.lower() not in KEYWORDS:
        return name
    return '"' + name.replace('"', '""') + '"'


def without_quotes(query: str, names: Iterable[str]) -> str | None:
    """Returns the longest of `names` with a dot or a dash that the query has without quotes."""
    bare = _QUOTED.sub(" ", query)
    found = (name for name in names if name in bare and re.search(r"\w[.-]\w", name))
    return max((name for name in found if re.search(rf"(?<!\w){re.escape(name)}(?!\w)", bare)), key=len, default=None)
