"""The HTTP port. Until a client connects, only port and diagnostics/private_port are loaded.

kit_server/ joins these routes with those of the test kits.

port          the socket, and when a token is required
routing       finds the route of a request
connection    HTTP/1.1 on one socket, using h11, with all limits
messages      Request, Response, HttpError
guard         checks the token, Host, Origin and content type
statuses      the HTTP status of each exception
partial       marks the responses that leave out separate nodes
page_routes   serves the files of the page
page/         those files: HTML, CSS and JavaScript
api/          the JSON that the page uses, metrics and health checks
registry/     the schema registry, at /registry and on --registry-port
diagnostics/  events and `why`, also on a private port for `pykbroker why`
"""
