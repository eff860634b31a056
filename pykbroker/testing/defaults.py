"""The defaults that pytest's config sets for every kit. The plugin can import this without the rest of the kit."""

process = False
