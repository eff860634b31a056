"""Tests of pykbroker.workbench.schemas.protobuf."""
