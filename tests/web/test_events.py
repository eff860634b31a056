"""Whether GET /api/events lets the rules look first."""

import pytest

from pykbroker.web.messages import Refusal, Request
from pykbroker.web.telling.routes import TellingRoutes


async def sweeps(query):
    asked = []

    async def source(question):
        asked.append(question.sweep)
        return []

    [route] = [one for one in TellingRoutes(source).routes() if one.path.endswith("/events")]
    await route.answer(Request("GET", "/api/events", query, {}), None)
    return asked


async def test_events_are_fresh_unless_the_caller_waives_that():
    assert [await sweeps(query) for query in ("", "fresh=1", "fresh=False")] == [[True], [True], [False]]
    with pytest.raises(Refusal, match="fresh must be true or false"):
        await sweeps("fresh=perhaps")
