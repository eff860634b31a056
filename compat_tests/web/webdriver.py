"""A small WebDriver client for the machine's WebKit and Firefox, because Playwright needs its own builds of them.

WebKit takes the commands over HTTP. Firefox takes the same commands over its protocol Marionette.
"""

import json
import os
import signal
import socket
import subprocess
from contextlib import contextmanager, suppress

from tests.support.http_broker import HttpPort
from tests.support.waiting import eventually

# The HTTP path of each command, by its name in Marionette.
PATHS = {"Navigate": "url", "ExecuteScript": "execute/sync", "PerformActions": "actions"}
PATHS |= {"ElementSendKeys": "element/{id}/value"}
TAB, ENTER, CONTROL, ESCAPE = "\ue004", "\ue007", "\ue009", "\ue00c"
FIREFOX_PREFERENCES = {
    "marionette.port": 0,
    "network.dns.disabled": True,  # Firefox would call Mozilla's services
    "network.proxy.type": 0,
    "browser.download.folderList": 2,
    "browser.download.alwaysOpenPanel": False,
}
# Returns the visible elements that match a selector and contain a text. Behind a dialog, nothing counts as visible.
MATCHES = """
const [selector, text] = arguments;
const matches = [...(document.querySelector("dialog[open]") ?? document).querySelectorAll(selector)]
  .filter((element) => element.checkVisibility() && element.textContent.includes(text));
"""
# The page gets no responses between measuring an element and clicking it, because they could move the element.
HOLD_RESPONSES = """
const { text } = Response.prototype;
Response.prototype.text = async function () {
  const body = await text.call(this);
  await window.hold?.promise;
  return body;
};
"""
AIM = """
if (!matches.length) return null;
window.hold = Promise.withResolvers();
matches[0].scrollIntoView({ block: "center" });
return matches[0].getClientRects()[0].toJSON();
"""


class Window:
    """Clicks at coordinates as a user does, so a click goes to whatever the browser has laid out there."""

    def __init__(self, send):
        self.send = send

    def load(self, url):
        for address in "about:blank", url:
            self.send("Navigate", url=address)
        self.expect("header", "pykbroker")  # WebKit may return before the page's scripts have run
        self.run(HOLD_RESPONSES)

    def run(self, script, *arguments):
        return self.send("ExecuteScript", script=script, args=arguments)

    def texts(self, selector, text=""):
        return self.run(f"{MATCHES} return matches.map((element) => element.textContent)", selector, text)

    def expect(self, selector, text):
        """Waits for an element that contains `text`, or for elements with exactly the texts of a list."""
        holds = text.__eq__ if isinstance(text, list) else lambda texts: any(text in each for each in texts)
        self._wait(lambda: self.texts(selector), holds)

    def click(self, selector, text=""):
        self.drag(selector, text, 0.5, 0.5)

    def drag(self, selector, text, start, end):
        """Waits for an element, and drags across the first match. `start` and `end` are fractions of its width."""
        box = self._wait(lambda: self.run(MATCHES + AIM, selector, text))
        move = {"type": "pointerMove", "y": round(box["y"] + box["height"] / 2), "duration": 0}
        start, end = (move | {"x": round(box["x"] + box["width"] * part)} for part in (start, end))
        steps = [start, {"type": "pointerDown", "button": 0}, end, {"type": "pointerUp", "button": 0}]
        self.send("PerformActions", actions=[{"type": "pointer", "id": "mouse", "actions": steps}])
        self.run("window.hold.resolve()")

    def type(self, keys, holding=""):
        steps = [(kind, key) for key in keys for kind in ("keyDown", "keyUp")]
        steps = [("keyDown", holding), *steps, ("keyUp", holding)] if holding else steps
        actions = [{"type": kind, "value": key} for kind, key in steps]
        self.send("PerformActions", actions=[{"type": "key", "id": "keyboard", "actions": actions}])

    def choose_file(self, selector, path):
        [element] = self._wait(lambda: self.run("return document.querySelector(arguments[0])", selector)).values()
        self.send("ElementSendKeys", id=element, text=str(path))

    def _wait(self, read, holds=bool):
        return eventually(read, holds, seconds=30, describe=lambda: self.run("return document.body.innerText"))


@contextmanager
def _running(command, home, variables=None, **options):
    """Runs a program with an empty home directory. Ends it and its children afterwards."""
    environment = {"PATH": os.environ["PATH"], "HOME": str(home), "LC_ALL": "C.UTF-8", **(variables or {})}
    with subprocess.Popen(command, env=environment, start_new_session=True, **options) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGTERM)


@contextmanager
def webkit(home):
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    driver = HttpPort(f"http://127.0.0.1:{port}")

    def post(path, body):
        status, response = driver.ask(path, body)
        assert status == 200, response
        return response["value"]

    screen = ["Xvfb", "-displayfd", "1", "-screen", "0", "1280x900x24", "-nolisten", "tcp"]
    with _running(screen, home, stdout=subprocess.PIPE, text=True) as xvfb:
        # Without a GPU, compositing would take most of the CPU time.
        variables = {"DISPLAY": f":{xvfb.stdout.readline().strip()}", "WEBKIT_DISABLE_COMPOSITING_MODE": "1"}
        with _running(["WebKitWebDriver", f"--port={port}", "--host=127.0.0.1"], home, variables):
            eventually(lambda: driver.ask("/status", method="GET"), retry_on=(ConnectionError,))
            session = "/session/" + post("/session", {"capabilities": {}})["sessionId"]
            post(f"{session}/window/rect", {"width": 1280, "height": 900})
            yield Window(lambda command, **body: post(f"{session}/{PATHS[command].format_map(body)}", body))


@contextmanager
def firefox(home):
    preferences = FIREFOX_PREFERENCES | {"browser.download.dir": str(home)}
    lines = [f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in preferences.items()]
    (home / "user.js").write_text("".join(lines), encoding="utf-8")
    with _running(["firefox-esr", "--headless", "--marionette", "--no-remote", "--profile", home], home):
        port = eventually(lambda: int((home / "MarionetteActivePort").read_bytes()), retry_on=(OSError, ValueError))
        with socket.create_connection(("127.0.0.1", port)) as connection, connection.makefile("rb") as responses:

            def receive():
                length = b"".join(iter(lambda: responses.read(1).strip(b":"), b""))
                return json.loads(responses.read(int(length)))

            def send(command, **body):
                message = json.dumps([0, 1, f"WebDriver:{command}", body]).encode()
                connection.sendall(b"%d:%b" % (len(message), message))
                _, _, error, result = receive()
                assert error is None, error
                return result.get("value")

            receive()  # the greeting
            send("NewSession")
            yield Window(send)
