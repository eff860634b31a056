"""The HTTP port. Until a client connects, only port and diagnostics/private_port are loaded.

port          the socket, and when a token is required
site          what --http-port serves: the registry, and all_routes, which it loads for the first other request
routing       finds the route of a request
connection    HTTP/1.1 on one socket, using h11, with all limits
messages      Request, Response, HttpError
guard         checks the token, Host, Origin and content type
kit_routes    the operations of admin/ as POST /api/NAME, and the routes of fresh kits
kit_records   adds decoded keys and values to the records that operations return
fresh_kits    kits that clients create and delete
kit_projects  finds the project file of such a kit
openapi       the description of the routes
statuses      the HTTP status of each exception
partial       marks the responses that leave out separate nodes
page_routes   serves the files of the page
page/         those files: HTML, CSS and JavaScript
api/          the JSON that the page uses, metrics and health checks
registry/     the schema registry, at /registry and on --registry-port
diagnostics/  events and `why`, also on a private port for `pykbroker why`
"""
