collect_ignore = ["services"]  # a user's project, which the tests here run with --kafka-shake
