"""A listener of the image's broker is bound to localhost, where a published port does not lead."""

from pykbroker.workbench.diagnostics.container import unreachable_listeners
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View


class LocalhostInContainer(Rule):
    def sweep(self, view: View) -> Findings:
        for endpoint in unreachable_listeners(view.broker.config):
            text = (
                f"The listener {endpoint.listener} is bound to {endpoint.host} inside a container, so clients outside "
                "the container cannot connect, even through a published port. Write "
                f"{endpoint.listener}://:{endpoint.port} in listeners (KAFKA_LISTENERS), and use {endpoint.host} only "
                "in advertised.listeners."
            )
            yield Finding(endpoint.listener, text)
