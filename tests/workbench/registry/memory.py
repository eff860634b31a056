"""An in-memory registry that uses a list as its `_schemas` topic, and schema builders."""

import json

from pykbroker.workbench.registry.errors import RegistryError
from pykbroker.workbench.registry.rest import decide
from pykbroker.workbench.registry.state import State


def record(*fields, name="R"):
    """Returns an Avro record schema. Each field is a dict, or the name of an int field without a default."""
    members = [{"name": field, "type": "int"} if isinstance(field, str) else field for field in fields]
    return json.dumps({"type": "record", "name": name, "fields": members}, separators=(",", ":"))


def optional(name):
    return {"name": name, "type": "int", "default": 0}


def reference(name, subject, version=1):
    return {"name": name, "subject": subject, "version": version}


class Memory:
    def __init__(self, records=()):
        self.state, self.log, self.hazards = State(), [], []
        self.denial = ""
        self.append(records)

    def append(self, records):
        for key, value in records:
            self.log.append((key, value))
            self.state.replay(key, value, 0)

    def compacted(self):
        """Returns a new registry that replays this log after compaction, without the tombstones."""
        last = {key: index for index, (key, _) in enumerate(self.log)}
        return Memory((key, value) for index, (key, value) in enumerate(self.log) if last[key] == index and value)

    def __call__(self, request, body=None):
        """Returns the response to a request such as "GET /subjects"."""
        method, target = request.split(" ")
        path, _, query = target.partition("?")
        data = body if isinstance(body, bytes) else b"" if body is None else json.dumps(body).encode()
        try:
            decision = decide(self.state, method, path, query, data, "cluster", self.denial)
        except RegistryError as error:
            return error.body
        self.append(decision.records)
        self.hazards += decision.hazards
        return decision.body

    def error(self, request, body=None):
        before = len(self.log)
        code = self(request, body)["error_code"]
        assert len(self.log) == before
        return code

    def register(self, subject, schema, **members):
        """Registers a schema. Returns its id, or the error code."""
        response = self(f"POST /subjects/{subject}/versions", {"schema": schema, **members})
        return response.get("id", response.get("error_code"))
