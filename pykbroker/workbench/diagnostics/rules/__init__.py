"""The diagnostic rules, one problem per file. Every Rule subclass in this package is found and run automatically."""
