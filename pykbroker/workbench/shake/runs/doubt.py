"""The questions that the broker's facts cannot answer."""

from enum import StrEnum


class Doubt(StrEnum):
    """Each value says what is unknown, and how the user can settle it."""

    OWN_TIMEOUT = "the test may have ended before the service could catch up. Use the kit's waits or a longer timeout"
    AT_CLOSE = (
        "the commit that failed may be that of close(), which a consumer cannot repeat. Call wait_until_consumed() "
        "before the consumer closes"
    )
    CLOSED_EARLY = (
        "the consumer left with uncommitted input, and either the test or the error may have stopped it. Call "
        "wait_until_consumed() before the consumer closes, or declare restarts = true for a job that ends by itself"
    )
    UNSEEN_REDELIVERY = "it may have asserted before the redelivery. Call wait_until_consumed(), or allow duplicates"
    OWN_CLIENT = "the client that the mishap struck may belong to the test. Declare groups and writes in [service]"
    ABORTED_OUTPUT = "a consumer of the output has read aborted records. Set isolation.level=read_committed in it"
    CHANGED_OFFSETS = (
        "the test may rely on the offsets or the order that the mishap changes. Assert on the records' contents, or "
        "leave the mishap out"
    )
    NO_TRANSACTIONS = (
        "the run has no transactional producer, so this matters only if one writes the topic in production. With a "
        "[service] declaration, this mishap runs only on request"
    )
    CUT_BATCH = (
        "records that a producer sent in one batch were delivered separately. Kafka delivers a batch whole, so this is "
        "a bug only if they can be sent separately. To test that, use the kit's produce() or flush each record"
    )
    NO_INPUT = (
        "the producer has no input whose commit would show a loss, and the broker cannot see whether the program "
        "makes up for it. If it must not give up, declare restarts = false in [service]"
    )
    RESTART = "the input is not committed, so a restart would make up for it. Declare restarts in [service]"
    STILL_RUNNING = (
        "the input is not committed, and the service has neither stopped nor caught up. Let the test call "
        "wait_until_consumed(), and close the consumer if the service stops"
    )
    DUPLICATES = (
        "input was delivered again, and the broker cannot know whether its effects may be repeated. Declare duplicates "
        "in [service]"
    )
    OTHER_OUTPUT = (
        "input was delivered again, and the output has other values than in the clean run, which may be random or "
        'wrong. If they must be exact, declare duplicates = "forbidden" in [service]'
    )
    CRASH = (
        "input was delivered again and never committed, so the service may have crashed on it. Let the test accept "
        "duplicates and call wait_until_consumed()"
    )
    EXIT = "a commit has failed, and the service may have stopped because of that. Let the test restart it"
    RECOVERED = "no record was lost after the failed write. Declare what the service promises in [service]"
    DEAD_LETTER = "the missing output may have gone to another topic. Declare dead_letters in [service]"
    NOT_CHECKED = "the broker could not follow the records. Use fewer records, and delete them only in a fixture"
