import pytest

from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from tests.broker.metadata.history import uuid


class Listener:
    def __init__(self, publisher, updates):
        self.publisher, self.updates = publisher, updates

    def on_metadata_update(self, delta, image):
        self.updates.append((self, delta, image, self.publisher.image))


def publish(publisher, name, offset):
    delta = MetadataDelta(publisher.image)
    delta.replay(TopicRecord(name=name, topic_id=uuid(offset)))
    image = delta.apply(offset, 1)
    publisher.publish(delta, image)
    return delta, image


def test_subscribers_are_notified_in_order_and_see_the_new_image():
    publisher, updates = MetadataPublisher("c"), []
    first, second = Listener(publisher, updates), Listener(publisher, updates)
    publisher.subscribe(first)
    publisher.subscribe(second)
    assert updates == []
    assert publisher.image == MetadataImage.empty("c")
    delta, image = publish(publisher, "t", 0)
    assert updates == [(first, delta, image, image), (second, delta, image, image)]
    assert publisher.image is image


def test_late_subscriber_gets_a_full_delta():
    publisher, updates = MetadataPublisher("c"), []
    publish(publisher, "t", 0)
    _, image = publish(publisher, "u", 1)
    publisher.subscribe(Listener(publisher, updates))
    [(_, delta, seen, _)] = updates
    assert seen is image
    assert delta.base == MetadataImage.empty("c")
    assert delta.changed_topics == {uuid(0), uuid(1)}


def test_closed_publisher_updates_its_image_without_notifying():
    publisher, updates = MetadataPublisher("c"), []
    publisher.subscribe(Listener(publisher, updates))
    publisher.close()
    _, image = publish(publisher, "t", 0)
    assert (publisher.image, updates) == (image, [])


class Slow:
    """A subscriber that takes two steps per image, and records each step."""

    def __init__(self, events):
        self.events = events

    def on_metadata_update(self, delta, image):
        self.events.append(("begins", image.offset))
        yield
        self.events.append(("ends", image.offset))


class Quick:
    def __init__(self, events):
        self.events = events

    def on_metadata_update(self, delta, image):
        self.events.append(("hears", image.offset))


def by_hand(publisher):
    """Disables automatic delivery, so that the test calls `step` itself."""
    publisher.drive = lambda: None


def test_each_image_reaches_all_subscribers_before_the_next_one():
    publisher, events = MetadataPublisher("c"), []
    publisher.subscribe(Slow(events))
    publisher.subscribe(Quick(events))
    by_hand(publisher)
    _, first = publish(publisher, "t", 0)
    publisher.step()
    delta = MetadataDelta(first)
    delta.replay(TopicRecord(name="u", topic_id=uuid(1)))
    second = delta.apply(1, 1)
    publisher.publish(delta, second)
    assert events == [("begins", 0)]
    # Readers see the image that is being delivered. The next delta builds on the newest one.
    assert (publisher.image, publisher.newest, publisher.applied.offset) == (first, second, -1)
    assert not publisher.is_settled
    publisher.settle()
    one_by_one = [("begins", 0), ("ends", 0), ("hears", 0), ("begins", 1), ("ends", 1), ("hears", 1)]
    assert events == one_by_one
    assert publisher.image is publisher.newest is publisher.applied is second
    assert publisher.is_settled


def test_subscriber_added_during_delivery_gets_each_image_once():
    publisher, events = MetadataPublisher("c"), []
    publisher.subscribe(Slow([]))
    by_hand(publisher)
    _, first = publish(publisher, "t", 0)
    publisher.step()
    publisher.subscribe(Quick(events))
    delta = MetadataDelta(first)
    publisher.publish(delta, delta.apply(1, 1))
    assert events == []
    publisher.settle()
    assert events == [("hears", 0), ("hears", 1)]


def test_subscriber_may_publish_and_subscribe_from_its_callback():
    publisher, updates, events = MetadataPublisher("c"), [], []

    class Publishing:
        def on_metadata_update(self, delta, image):
            updates.append(image.offset)
            if image.offset == 0:
                publisher.subscribe(Quick(events))
                publish(publisher, "u", 1)

    publisher.subscribe(Publishing())
    publish(publisher, "t", 0)
    assert (updates, events) == ([0, 1], [("hears", 0), ("hears", 1)])


def test_close_stops_a_delivery_in_progress():
    publisher, events = MetadataPublisher("c"), []
    publisher.subscribe(Slow(events))
    by_hand(publisher)
    publish(publisher, "t", 0)
    publisher.step()
    publisher.close()
    publisher.settle()
    assert events == [("begins", 0)]


class Broken:
    def __init__(self, *, after_a_step):
        self.after_a_step = after_a_step

    def on_metadata_update(self, delta, image):
        if self.after_a_step:
            return self._steps()
        raise ZeroDivisionError

    def _steps(self):
        yield
        raise ZeroDivisionError


@pytest.mark.parametrize("after_a_step", [False, True])
def test_exception_in_one_subscriber_does_not_block_the_others(after_a_step, caplog, monkeypatch):
    publisher, events = MetadataPublisher("c"), []
    publisher.subscribe(Broken(after_a_step=after_a_step))
    publisher.subscribe(Quick(events))
    monkeypatch.setattr("pykbroker.verify.ENABLED", False)
    publish(publisher, "t", 0)
    publish(publisher, "u", 1)
    assert events == [("hears", 0), ("hears", 1)]
    assert [record.exc_info[0] for record in caplog.records] == [ZeroDivisionError] * 2
    monkeypatch.setattr("pykbroker.verify.ENABLED", True)
    with pytest.raises(ZeroDivisionError):
        publish(publisher, "v", 2)
