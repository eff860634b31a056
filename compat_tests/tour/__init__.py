"""One black-box tour of an artifact that users install: the image, a wheel, the sdist or a git URL.

stages           the order of the tour
nodes            runs brokers and commands from a virtual environment
containers       does the same from the image
roles            runs the image as ZooKeeper and as a schema registry
state            creates ordinary data with a stock client
routes, views    call every GET route, and open every view of the page
commands         runs every command, and every script of the image
rolling_restart  restarts three brokers under writes

The lists of routes, views, commands and scripts come from the artifact, so a new one cannot be left out.
A traceback in any log or output fails the tour, and so does any HTTP 500.
"""
