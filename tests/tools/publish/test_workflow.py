"""The release workflow cannot run in a test, so these tests read it."""

import re
import shlex

import pytest
import yaml

from tools.environment import ROOT
from tools.publish import steps
from tools.publish.__main__ import parser


@pytest.fixture(scope="module")
def workflow():
    return yaml.load((ROOT / ".github" / "workflows" / "release.yml").read_bytes(), yaml.BaseLoader)


def test_only_one_job_can_publish_and_it_waits_for_all_others_and_for_approval(workflow):
    jobs = workflow["jobs"]
    assert workflow["permissions"] == {"contents": "read"}
    assert [name for name, job in jobs.items() if "permissions" in job] == ["publish"]
    assert set(jobs["publish"]["needs"]) == set(jobs) - {"publish"}
    assert jobs["publish"]["environment"] == steps.ENVIRONMENT


def test_only_a_pushed_tag_publishes(workflow):
    assert workflow["on"]["push"] == {"tags": ["v*"]}
    assert workflow["jobs"]["publish"]["if"] == "github.event_name == 'push'"


def test_a_manual_run_needs_neither_a_tag_nor_the_address(workflow):
    [check] = [step for step in workflow["jobs"]["tag"]["steps"] if "check-tag" in step.get("run", "")]
    assert check["if"] == workflow["jobs"]["publish"]["if"]


def test_the_upload_to_the_index_follows_the_checks_and_has_only_its_own_files(workflow):
    *_, begin, upload, finish = workflow["jobs"]["publish"]["steps"]
    assert "tools.publish begin" in begin["run"]
    assert upload["with"]["packages-dir"] == "dist"
    assert "tools.publish finish" in finish["run"]


def test_every_architecture_that_is_pushed_is_built(workflow):
    built = [each["architecture"] for each in workflow["jobs"]["image"]["strategy"]["matrix"]["include"]]
    assert built == list(steps.ARCHITECTURES)


def test_the_workflow_calls_each_step_with_valid_arguments(workflow):
    scripts = "\n".join(step.get("run", "") for job in workflow["jobs"].values() for step in job["steps"])
    calls = [parser().parse_args(shlex.split(line)) for line in re.findall(r"-m tools\.publish (.*)", scripts)]
    assert [call.step for call in calls] == ["check-tag", "check-files", "begin", "finish"]


def test_the_tour_runs_on_everything_that_is_installed_from_a_release(workflow):
    scripts = "\n".join(step.get("run", "") for job in workflow["jobs"].values() for step in job["steps"])
    toured = re.findall(r"-m compat_tests\.tour --(?:package|image) (\S+)", scripts)
    assert toured == ["dist/*.tar.gz", "dist/*-none-any.whl", "dist/*.whl", '"pykbroker:$ARCHITECTURE"']
