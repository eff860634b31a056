from pykbroker.broker.log.records.walk import Walked

def walk_step(
    data: bytes, pos: int, first: int, stop: int, headers_left: int, before: Walked, /
) -> tuple[Walked, int, int]: ...
