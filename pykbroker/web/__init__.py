"""The HTTP port. Until a client connects, only the first three modules are loaded.

port         the socket, and when a token is required
own_broker   the broker of this process, which gets a kit with the first call
own_cluster  the brokers of --brokers N
site         the routes of --http-port
routing      from a request to its route
connection   HTTP/1.1 on one socket, by h11, with all limits
messages     Request, Response, HttpError
guard        token, Host, Origin, content type
kit_routes   the test kit's operations
fresh_kits   kits that callers make and end
openapi      the description of the routes
statuses     the HTTP status of each exception
page_routes  serves the files of the page
page/        those files: HTML, CSS and JavaScript
api/         the JSON that the page uses, metrics and health checks
probing/     runs functions for api/ inside the brokers, in this process or in others
telling/     what the rules have found, also on a private port for `pykbroker why`
"""
