"""What holds for the page as a whole, and the view of what happened."""

import pytest
from playwright.sync_api import expect

pytestmark = pytest.mark.own_broker


def test_a_sentence_leads_to_what_it_is_about(page, busy):
    page.goto(f"{busy.url}/#events")
    sentence = page.get_by_role("listitem").filter(has_text="mailer").first
    expect(sentence).to_contain_text("orders")
    expect(sentence.get_by_role("link", name="order", exact=True)).to_have_attribute("href", "#topic?name=order")
    expect(page.get_by_role("banner")).to_contain_text(busy.bootstrap.split(",")[0])
    page.get_by_label("Name or word").fill("nothing of the kind")
    expect(page.get_by_text("No sentence fits")).to_be_visible()
    expect(page.get_by_label("Name or word")).to_be_focused()
