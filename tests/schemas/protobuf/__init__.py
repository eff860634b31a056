"""Tests of pykbroker.schemas.protobuf."""
