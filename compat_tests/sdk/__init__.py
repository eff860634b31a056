"""The Java, Go and Node packages in pykbroker/sdk, used as a user's project uses them."""
