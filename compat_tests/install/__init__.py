"""Tests of installing pykbroker: wheels of its dependencies, their lowest versions, and the files of a release."""
