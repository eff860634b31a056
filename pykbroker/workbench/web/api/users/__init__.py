"""/api/users: `logins` lists users and connected clients, `rights` lists ACLs and quotas."""
