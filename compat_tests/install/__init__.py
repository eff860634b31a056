"""Tests of installing pykbroker: wheels of its dependencies, their lowest versions, a release's files, and upgrades."""
