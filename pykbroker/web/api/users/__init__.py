"""/api/users: `logins` says who can come in and who has, `rights` what they may do and use."""
