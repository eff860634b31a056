"""The declaration that the loss check proposes."""

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.loss_check.declaration import (
    evidence_of_clean_run,
    evidence_of_rejection,
    propose,
    regular_outputs,
)
from pykbroker.workbench.shake.observation.history import Attendance, Delivery, History, Start, Write, note_use
from pykbroker.workbench.shake.runs.inference import infer_service


def history_of(script):
    """`1>a` is a write to the topic a by the producer 1, which `!` rejects. `a>g` is a delivery to the group g."""
    history = History()
    for step in script.split():
        source, target = step.rstrip("!").split(">")
        partition = TopicPartition(target if source.isdigit() else source, 0)
        note_use(history.topics, partition.topic)
        if source.isdigit():
            error = "E" if step.endswith("!") else None
            history.writes.append(Write(history.next_tick(), partition, int(source), 1, 1, b"", -1, False, error))
            history.written[target] += not error
        else:
            history.attendance[target] = Attendance()
            history.starts.append(Start(history.next_tick(), target, partition, 0, 0))
            connection = hash((source, target))
            history.deliveries.append(
                Delivery(history.next_tick(), partition, connection, 0, 1, True, frozenset([target]))
            )
    return history


def proposal(*scripts, rejected=None):
    histories = list(map(history_of, scripts))
    services = list(map(infer_service, histories))
    evidence = [entry for each in zip(histories, services, strict=True) for entry in evidence_of_clean_run(*each)]
    if rejected:
        (history := history_of(rejected)).declared = Service(("g",), ("out",))
        evidence += evidence_of_rejection(history, "out", regular_outputs(histories[0], services[0]))
    return propose(services, evidence)[0]


@pytest.mark.parametrize(
    "scripts",
    [
        pytest.param(["1>in in>g 2>out 3>more more>g"], id="a second input of the group"),
        pytest.param(["1>in in>g 2>out out>test 3>more more>h 4>table"], id="the input of a second group"),
        pytest.param(["1>in in>g 2>out 1>more more>h 2>table"], id="one producer for both inputs"),
        pytest.param(["1>in in>g 2>out", "1>in"], id="a test that only writes"),
        pytest.param(["1>in in>g 2>loop loop>g 2>out"], id="a topic that the service reads again"),
        pytest.param(["1>in in>g 1>out"], id="a producer that the test shares"),
    ],
)
def test_a_topic_that_the_test_may_write_is_not_in_writes(scripts):
    assert proposal(*scripts) == Service(("g",), ("out",))


def test_a_topic_that_is_written_while_the_input_is_late_is_not_in_writes():
    assert "more" not in proposal("1>in in>g 3>more more>h 2>out", rejected="1>in 3>more more>h in>g").writes


def test_all_outputs_of_one_producer_are_in_writes():
    assert proposal("1>in in>g 2>out out>test 2>audit audit>test").writes == ("audit", "out")


def test_the_usual_names_are_recognized():
    service = proposal("1>in in>g 2>in.DLT 2>deadLetters 2>in-retry-0 2>deadlines 2>terrors")
    assert service == Service(("g",), ("deadlines", "terrors"), ("deadLetters", "in.DLT"), retries=("in-retry-0",))


@pytest.mark.parametrize(
    ("clean", "dead_letters"),
    [
        pytest.param("1>in in>g 2>out", ("other",), id="only after a failure"),
        pytest.param("1>in 1>in in>g 2>out 2>other", ("other",), id="also for a bad record"),
        pytest.param("1>in in>g 2>out 2>other", (), id="for every record"),
    ],
)
def test_a_topic_that_follows_a_rejection_is_for_dead_letters_unless_it_is_always_written(clean, dead_letters):
    service = proposal(clean, rejected="1>in in>g 2>out! 2>other")
    assert (service.dead_letters, "other" in service.writes) == (dead_letters, not dead_letters)


def test_such_a_topic_is_for_retries_if_the_service_reads_it():
    assert proposal("1>in in>g 2>out", rejected="1>in in>g 2>out! 2>other other>g").retries == ("other",)


@pytest.mark.parametrize(
    ("clean", "rejected", "retries"),
    [
        pytest.param("1>in in>g 2>out", "1>in in>g 2>out! 2>in", ("in",), id="puts the record back"),
        pytest.param("1>in in>g 2>out", "1>in in>g 2>out! 3>in", ("in",), id="uses a second producer for that"),
        pytest.param("1>in in>g 1>out 1>in", "1>in in>g 1>out! 1>in", ("in",), id="shares the test's producer"),
        pytest.param("1>in in>g 2>out 1>in", "1>in in>g 2>out! 1>in", (), id="gets more input from the test"),
        pytest.param("1>in in>g 2>out 2>loop loop>g", "1>in in>g 2>out! 2>loop loop>g", (), id="always writes it"),
    ],
)
def test_an_input_is_for_retries_if_the_service_writes_it_because_of_a_rejection(clean, rejected, retries):
    assert proposal(clean, rejected=rejected).retries == retries


def test_a_write_after_the_end_of_the_run_is_no_reaction():
    (history := history_of("1>in in>g 2>out! 2>other")).declared = Service(("g",), ("out",))
    assert "dead_letters=other" in evidence_of_rejection(history, "out", (), history.tick)
    assert "dead_letters=other" not in evidence_of_rejection(history, "out", (), history.tick - 1)
