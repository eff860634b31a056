"""The views Cluster, Transactions, Users, Settings and Faults."""

import re
from contextlib import closing

import pytest
from confluent_kafka import Producer
from confluent_kafka import admin as kafka_admin
from playwright.sync_api import expect

from pykbroker.protocol.messages.alter_client_quotas import AlterClientQuotasRequest, EntityData, EntryData, OpData
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from tests.support.http_broker import served
from tests.support.raw_client import RawClient

pytestmark = [pytest.mark.full, pytest.mark.own_broker]
TOKEN = "a-token-for-the-page"
SOME = re.compile(r"^[1-9]")


@pytest.fixture(scope="module")
def secured():
    authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    settings = ("--set", authorizer, "--set", "num.io.threads=3", "--set", "broker.rack=<i>west")
    with served("--user", "admin:sesame", "--http-token", TOKEN, *settings) as broker:
        yield broker


@pytest.fixture
def cluster(busy):
    yield busy
    busy.call("faults/off")
    busy.call("start")


def rows(page, table):
    return page.get_by_role("table", name=table, exact=True).locator("tbody tr")


def press(within, name):
    within.get_by_role("button", name=name, exact=True).click()


def producer_of(cluster, settings):
    return Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0} | settings)


def write(producer, topic):
    """Produces one record. Returns the name of the delivery error, or None."""
    errors = []
    producer.produce(topic, b"one", partition=0, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0
    return errors[0] and errors[0].name()


def test_fault_affects_only_its_client_until_it_is_switched_off(page, cluster):
    victim, other = (producer_of(cluster, {"client.id": name}) for name in ("<b>till", "other"))
    page.goto(f"{cluster.url}/#faults")
    page.get_by_label("API").fill("prodce")
    page.get_by_label("Error", exact=True).fill("policy violation")
    page.get_by_label("Client id").fill("<b>till")
    press(page, "Switch on")
    expect(page.get_by_text("did you mean Produce?")).to_be_visible()
    page.get_by_label("API").fill("produce")
    page.keyboard.press("Enter")
    expect(page.get_by_text("Switched on:")).to_be_visible()  # the list can have the fault before every broker has
    expect(rows(page, "Faults")).to_contain_text("client_id='<b>till')Active on brokers 1, 2, 3")
    assert (write(victim, "orders"), write(other, "orders")) == ("POLICY_VIOLATION", None)
    expect(rows(page, "Faults").get_by_role("cell").nth(1)).to_have_text("1")
    rows(page, "Faults").get_by_role("button").click()
    expect(page.get_by_text("No fault is on")).to_be_visible()
    assert write(victim, "orders") is None


def test_open_transaction_is_shown_with_the_records_that_it_blocks(page, cluster):
    payer, idle = (producer_of(cluster, {"transactional.id": name}) for name in ("<b>pay", "0-idle"))
    plain = producer_of(cluster, {})
    payer.init_transactions(60)
    idle.init_transactions(60)
    payer.begin_transaction()
    assert [write(one, "payments") for one in (plain, payer, payer, plain)] == [None] * 4
    page.goto(f"{cluster.url}/#transactions")
    expect(rows(page, "Blocked partitions").get_by_role("cell")).to_have_text(["payments-0", "<b>pay", "1", "3"])
    ongoing = re.compile("<b>payOngoing.*timeout 1 min.3 recordspayments-0")
    expect(rows(page, "Transactions")).to_contain_text([ongoing, "0-idleEmpty"])
    assert [one["id"] for one in cluster.get("transactions", skip=1, limit=1)["transactions"]] == ["0-idle"]
    payer.commit_transaction(60)
    page.get_by_label("Id or state").fill("PAY")
    expect(rows(page, "Transactions")).to_have_text([re.compile("CompleteCommit")])
    expect(rows(page, "Blocked partitions")).to_have_count(0)


def test_users_and_settings_are_shown_for_an_unsecured_cluster(page, cluster):
    page.goto(f"{cluster.url}/#users")
    expect(page.get_by_text("There is no authorizer")).to_be_visible()
    expect(rows(page, "Connected clients").filter(has_text="billing-1")).to_contain_text("User:ANONYMOUS")
    expect(rows(page, "Connected clients").filter(has_text="broker")).to_have_count(0)
    page.goto(f"{cluster.url}/#settings?match=node.id&only=set")
    page.get_by_label("Broker", exact=True).select_option("3")
    expect(rows(page, "Settings").last.get_by_role("cell").nth(1)).to_have_text("3")


def test_every_preset_can_be_switched_on(page, secured):
    page.goto(f"{secured.url}/#faults?token={TOKEN}")
    expect(page.locator(".presets button")).to_have_count(6)
    for made, preset in enumerate(page.locator(".presets button").all(), 1):
        preset.click()
        expect(rows(page, "Faults")).to_have_count(made)
    press(page, "Switch all off")
    expect(page.get_by_text("No fault is on")).to_be_visible()


def test_killed_broker_is_shown_as_down_and_keeps_its_fault_after_a_restart(page, cluster):
    admin = kafka_admin.AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    admin.create_topics([kafka_admin.NewTopic("lone", 1, replica_assignment=[[2]])])["lone"].result(30)
    cluster.call("faults/on", kind="cut_off", client_id="nobody")
    page.goto(f"{cluster.url}/#cluster")
    second = rows(page, "Brokers").nth(1).get_by_role("cell")
    press(page, "Kill broker 2")
    assert cluster.get("about")["absent_brokers"] == []
    press(page.get_by_role("dialog"), "Kill")
    expect(second.nth(1)).to_have_text("down")
    troubled = ["loneofflinebroker 20", "ordersunder-replicatedbroker 20\u20132"]
    expect(rows(page, "Unhealthy partitions")).to_contain_text(troubled)
    expect(second.nth(4)).to_have_text("0")
    expect(page.get_by_role("button", name="Kill broker 2", disabled=True)).to_be_focused()
    press(page, "Start broker 2")
    expect(second.nth(1)).to_have_text("serving")
    expect(page.get_by_role("button", name="Stop broker 2")).to_be_focused()
    expect(page.get_by_text("with all replicas in sync")).to_be_visible()
    press(page, "Elect preferred leaders")
    expect(second.nth(4)).to_have_text(SOME)
    expect(page.get_by_role("button", name="Elect preferred leaders")).to_have_count(0)
    expect(page.get_by_role("main")).to_be_focused()
    expect(rows(page, "Log directories").nth(1).get_by_role("cell").nth(2)).to_have_text(SOME)
    page.goto(f"{cluster.url}/#faults")
    expect(rows(page, "Faults")).to_contain_text("Active on brokers 1, 2, 3.")


def test_a_full_disk_takes_one_broker_down(page, cluster):
    page.goto(f"{cluster.url}/#faults")
    page.get_by_label("Fault type").select_option("full_disk")
    expect(page.get_by_label("API")).to_have_count(0)
    page.locator("select[name=broker]").select_option("3")
    press(page, "Switch on")
    press(page.get_by_role("dialog"), "Switch on")
    expect(rows(page, "Faults")).to_contain_text("Active on broker 3.")
    page.goto(f"{cluster.url}/#cluster")
    expect(rows(page, "Brokers").nth(2).get_by_role("cell").nth(1)).to_have_text("down")
    cluster.call("faults/off")
    expect(rows(page, "Brokers")).to_contain_text(["serving"] * 3)


def test_the_only_broker_is_stopped_and_started(page, secured):
    page.goto(f"{secured.url}/#cluster?token={TOKEN}")
    press(page, "Stop broker 1")
    press(page.get_by_role("dialog"), "Stop")
    expect(page.get_by_text("No broker is available")).to_be_visible()
    press(page, "Start broker 1")
    expect(rows(page, "Brokers")).to_contain_text(re.compile("servingSASL_PLAINTEXT://.*<i>west"))
    expect(page.get_by_text("controller 1", exact=True)).to_be_visible()


def set_quota(broker, user, change):
    """Sets a quota with raw requests, because neither Python client can."""
    with closing(RawClient(broker.bootstrap)) as client:
        client.ask(SaslHandshakeRequest("PLAIN"), 1)
        client.ask(SaslAuthenticateRequest(b"\0admin\0sesame"), 2)
        client.ask(AlterClientQuotasRequest([EntryData([EntityData("user", user)], [change])]), 1)


def test_users_acls_and_quotas_are_shown_for_a_secured_broker(page, secured):
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "client.id": "office", "log_level": 0}
    login |= {"sasl.username": "admin", "sasl.password": "sesame", "bootstrap.servers": secured.bootstrap}
    admin = kafka_admin.AdminClient(login)
    scram = kafka_admin.ScramCredentialInfo(kafka_admin.ScramMechanism.SCRAM_SHA_512, 4096)
    changes = admin.alter_user_scram_credentials([kafka_admin.UserScramCredentialUpsertion("bob", scram, b"sesame")])
    acls = [
        kafka_admin.AclBinding("TOPIC", "shop.", "PREFIXED", "User:bob", "*", "READ", "ALLOW"),
        kafka_admin.AclBinding("GROUP", "<b>", "LITERAL", "User:eve", "127.0.0.1", "ALL", "DENY"),
    ]
    for change in (changes | admin.create_acls(acls)).values():
        change.result(30)
    set_quota(secured, "bob", OpData("producer_byte_rate", 2e6))
    page.goto(f"{secured.url}/#users?token={TOKEN}")
    expect(page.get_by_text("Super users may do everything: User:admin.")).to_be_visible()
    expect(rows(page, "Listeners")).to_contain_text("PLAIN, SCRAM-SHA-256, SCRAM-SHA-512")
    expect(rows(page, "Users with a password")).to_contain_text(["User:adminPLAIN", "User:bobSCRAM-SHA-512"])
    expect(rows(page, "Connected clients")).to_contain_text(["User:adminoffice"])
    expect(rows(page, "Quotas")).to_have_text("user=bobproducer_byte_rate2 MB/s")
    denial = "User:evedeny allgroup <b>127.0.0.1"
    expect(rows(page, "ACLs")).to_have_text(["User:boballow readevery topic that begins with shop.any host", denial])
    page.get_by_label("User, client or resource").fill("Deny eve")
    expect(rows(page, "ACLs")).to_have_text([denial])
    page.get_by_label("User, client or resource").fill("shop.orders")
    expect(rows(page, "ACLs")).to_contain_text(["every topic that begins with shop."])

    for_all = kafka_admin.AclBinding("TOPIC", "wages", "LITERAL", "User:*", "*", "READ", "DENY")
    admin.create_acls([for_all])[for_all].result(30)
    set_quota(secured, None, OpData("consumer_byte_rate", 1e6))
    page.get_by_label("User, client or resource").fill("eve")
    expect(rows(page, "ACLs")).to_have_text(["User:*deny readtopic wagesany host", denial])
    expect(rows(page, "Quotas")).to_contain_text(["user=<default>"])
    page.get_by_label("User, client or resource").fill("eve group")
    expect(rows(page, "ACLs")).to_have_text([denial])


def test_settings_view_marks_ignored_settings_and_hides_secrets(page, secured):
    page.goto(f"{secured.url}/#settings?token={TOKEN}")
    expect(rows(page, "Settings").filter(has_text="plain.sasl.jaas.config")).to_contain_text("[hidden]")
    page.get_by_label("Filter settings").fill("KAFKA_NUM_IO_THREADS")
    expect(rows(page, "Settings").first).to_contain_text(
        "No effect: one event loop, no pools of threads3static (at startup)8"
    )
    page.get_by_label("Filter settings").fill("sesame")
    expect(page.get_by_text("No setting matches")).to_be_visible()
    for path in ("settings?limit=1000", "users", "users/connections", "cluster"):
        status, answer = secured.ask(f"/api/{path}", headers={"Authorization": f"Bearer {TOKEN}"}, method="GET")
        assert status == 200
        assert "sesame" not in repr(answer)
