"""Reads /metrics with Prometheus' own parser."""

from prometheus_client.parser import text_string_to_metric_families


class Samples(list):
    def __init__(self, text):
        super().__init__(sample for family in text_string_to_metric_families(text) for sample in family.samples)

    def values(self, name, **labels):
        return [one.value for one in self if one.name == name and labels.items() <= one.labels.items()]

    def series(self):
        return {(one.name, frozenset(one.labels.items())) for one in self}


def scrape(port, query="", headers=None):
    with port.connect() as connection:
        connection.request("GET", f"/metrics{query}", headers=headers or {})
        with connection.getresponse() as response:
            assert response.status == 200, response.read()
            assert response.headers["Content-Type"] == "text/plain; version=0.0.4; charset=utf-8"
            samples = Samples(response.read().decode())
    assert len(samples.series()) == len(samples)
    return samples


def status(port, path):
    return port.ask(path, method="GET")[0]
