"""The endpoints that list (listing), describe (describing), and create and delete (changing) topics."""
