import json
from itertools import count

import pytest

from tools.publish import ReleaseError
from tools.publish.steps import Publisher

TAG, RESERVATION = "refs/tags/v1.2.3", "refs/published/v1.2.3"
IMAGE = "registry.example/some-owner/pykbroker"
BOTH = ["amd64.tar", "arm64.tar"]


class Host:
    """Simulates what `gh` and `docker` do to a repository and a registry."""

    def __init__(self, fail_at=None):
        self.rules = [{"type": "branch_policy"}, {"type": "required_reviewers", "reviewers": [{"type": "User"}]}]
        self.refs = {TAG: "abc", f"{RESERVATION}0": "def"}
        self.releases = []
        self.registry = {}
        self._local_images = {}
        self._fail_at, self._calls = fail_at, count()

    def run(self, program, *arguments):
        """Fails after the command has had its effect, as if the response was lost."""
        output = {"gh": self._gh, "docker": self._docker}[program](*arguments)
        if next(self._calls) == self._fail_at:
            raise ConnectionError
        return json.dumps(output)

    def _gh(self, *arguments):
        match arguments:
            case "api", path, *options:
                return self._api(path.removeprefix("repos/Some-Owner/Name/"), options)
            case "release", "list", *_:
                return self.releases
            case "release", "create", tag, *options:
                self.releases.append({"tagName": tag, "isDraft": False, "isLatest": "--latest=true" in options})
            case "release", "edit", _, "--repo", _, "--draft=false", latest:
                self.releases[-1] |= {"isDraft": False, "isLatest": latest == "--latest=true"}
        return None

    def _api(self, path, options):
        if path == "environments/release":
            return {"protection_rules": self.rules}
        if path.startswith("commits/"):
            return {"sha": self.refs[path.replace("commits/", "refs/")]}
        if path.startswith("git/matching-refs/"):
            prefix = path.replace("git/matching-refs/", "refs/")
            return [{"ref": ref, "object": {"sha": sha}} for ref, sha in self.refs.items() if ref.startswith(prefix)]
        assert path == "git/refs"
        fields = dict(option.split("=") for option in options[1::2])
        assert fields["ref"] not in self.refs
        self.refs[fields["ref"]] = fields["sha"]
        return {}

    def _docker(self, *arguments):
        match arguments:
            case "load", "--input", path:
                self._local_images[f"pykbroker:{path.stem}"] = path.name
            case "tag", source, target:
                self._local_images[target] = self._local_images[source]
            case "push", name:
                self.registry[name] = self._local_images[name]
            case "buildx", "imagetools", "create", *options, first, second:
                self.registry |= {name: [self.registry[first], self.registry[second]] for name in options[1::2]}


@pytest.fixture
def publish(tmp_path):
    def publish(host, commit="abc"):
        publisher = Publisher("Some-Owner/Name", "1.2.3", host.run)
        publisher.begin(commit)
        publisher.finish("registry.example", tmp_path)

    return publish


def assert_is_published(host):
    assert host.refs[RESERVATION] == "abc"
    assert host.registry[f"{IMAGE}:1.2.3"] == host.registry[f"{IMAGE}:latest"] == BOTH
    assert host.releases == [{"tagName": "v1.2.3", "isDraft": False, "isLatest": True}]


def test_a_release_reserves_its_version_and_has_one_image_in_lower_case(publish):
    publish(host := Host())
    assert_is_published(host)


def test_a_second_run_completes_the_release_after_a_failure_of_any_command(publish):
    for fail_at in count():
        try:
            publish(host := Host(fail_at))
            break
        except ConnectionError:
            assert not host.releases or f"{IMAGE}:1.2.3" in host.registry
        publish(host)
        assert_is_published(host)
    assert fail_at > 10


@pytest.mark.parametrize("is_draft", [False, True])
def test_a_release_that_was_created_by_hand_is_completed(publish, is_draft):
    host = Host()
    host.releases.append({"tagName": "v1.2.3", "isDraft": is_draft})
    publish(host)
    assert_is_published(host)


@pytest.mark.parametrize("is_draft", [False, True])
def test_latest_stays_with_a_higher_release_that_is_published(publish, is_draft):
    host = Host()
    host.releases.append({"tagName": "v1.10.0", "isDraft": is_draft})
    publish(host)
    assert host.registry[f"{IMAGE}:1.2.3"] == BOTH
    assert (f"{IMAGE}:latest" in host.registry) == host.releases[-1]["isLatest"] == is_draft


@pytest.mark.parametrize("rules", [[], [{"type": "wait_timer"}], [{"type": "required_reviewers", "reviewers": []}]])
def test_nothing_is_published_without_a_required_reviewer(publish, rules):
    host = Host()
    host.rules = rules
    with pytest.raises(ReleaseError, match="no required reviewer"):
        publish(host)
    assert (host.refs, host.registry, host.releases) == (Host().refs, {}, [])


def test_nothing_is_published_if_the_tag_has_moved_during_the_run(publish):
    host = Host()
    with pytest.raises(ReleaseError, match="has moved"):
        publish(host, "earlier")
    assert (host.refs, host.registry, host.releases) == (Host().refs, {}, [])


def test_another_commit_cannot_complete_a_release_that_has_begun(publish):
    host = Host()
    Publisher("Some-Owner/Name", "1.2.3", host.run).begin("abc")
    host.refs[TAG] = "fixed"
    with pytest.raises(ReleaseError, match=r"commit abc has been published as 1\.2\.3"):
        publish(host, "fixed")
    assert (host.refs[RESERVATION], host.registry, host.releases) == ("abc", {}, [])
