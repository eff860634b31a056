"""The site of --http-port. It adds the routes that serve test kits to those of web/, so it is above web/ and testing/.

site          serves the registry, and loads all_routes for the first other request
all_routes    joins the routes of web/ and kit_routes
kit_routes    the operations of admin/ as POST /api/NAME, and the routes of fresh kits
kit_records   adds decoded keys and values to the records that operations return
fresh_kits    kits that clients create and delete
kit_projects  finds the project file of such a kit
openapi       the description of the routes
"""
