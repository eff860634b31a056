"""The options of pykbroker demo."""

from pykbroker.cli.common.output import run_quietly
from pykbroker.cli.common.parser import Parser


def main(arguments: list[str]) -> int:
    parser = Parser(
        "pykbroker demo",
        "Runs an online shop on three temporary brokers, opens their page and suggests what to try.",
        "Commands are read from standard input. More: pykbroker help start",
    )
    parser.add_argument("--no-browser", action="store_true", help="only print the page's address")
    parser.add_argument(
        "--port", type=int, default=0, help="listen on consecutive ports, starting at PORT (default: free ones)"
    )
    parser.add_argument(
        "--http-port", type=int, default=0, metavar="PORT", help="serve the page on this port (default: a free one)"
    )
    parser.add_hint("the demo runs in the foreground; append &", "-d", "-daemon", "--daemon", "--detach")
    options = parser.parse_args(arguments)
    from pykbroker.workbench.demo import prompt  # only now, so that --help is fast

    return run_quietly(lambda: prompt.run(options))
