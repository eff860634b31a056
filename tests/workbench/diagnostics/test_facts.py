"""Facts keeps the errors of failed queries, for the note of `pykbroker why`."""

from pykbroker.workbench.diagnostics.remote.facts import Committed, Facts, Result

BILLING, AUDIT = Committed("billing"), Committed("audit")


def test_an_error_is_kept_until_the_same_query_succeeds():
    facts = Facts()
    facts.store(BILLING, Result(1.0, None, "NOT_COORDINATOR"))
    facts.forget(BILLING)
    facts.store(AUDIT, Result(2.0, {}))
    assert facts.errors(since=0.0) == ["NOT_COORDINATOR"]
    facts.store(BILLING, Result(3.0, {}))
    assert facts.errors(since=0.0) == []


def test_only_recent_errors_are_returned_and_the_newest_is_last():
    facts = Facts()
    for at, query in enumerate([BILLING, AUDIT, BILLING]):
        facts.store(query, Result(at, None, f"error {at}"))
    assert (facts.errors(since=0.0), facts.errors(since=1.5)) == (["error 1", "error 2"], ["error 2"])
