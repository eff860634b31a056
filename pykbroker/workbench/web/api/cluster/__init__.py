"""/api/cluster: `overview` shows the brokers, `partitions` counts their replicas, `actions` changes them."""
