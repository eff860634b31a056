"""Rules about clients that cannot connect, authenticate or get authorized."""
