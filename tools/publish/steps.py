"""Publishes a release with `gh` and `docker`. Each step can be repeated after a failure."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tools.publish import ReleaseError, versions

ENVIRONMENT = "release"
ARCHITECTURES = ("amd64", "arm64")


@dataclass(frozen=True)
class Publisher:
    repository: str  # OWNER/NAME
    version: str
    run: Callable[..., str]  # runs a command, and returns its output or raises ReleaseError

    def begin(self, commit: str) -> None:
        """Checks that `commit` may be published, and reserves the version for it. Nothing is published before that."""
        self._check_approval()
        tag = versions.release_tag(self.version)
        if self._api(f"commits/tags/{tag}")["sha"] != commit:
            raise ReleaseError(f"The tag {tag} has moved since this run began. Approve the run of the new commit.")
        self._reserve_version(commit)

    def finish(self, registry: str, images: Path) -> None:
        """Pushes the image, and then publishes the release on GitHub, which notifies users."""
        options = ("--repo", self.repository, "--limit", "1000", "--json", "tagName,isDraft")
        releases = json.loads(self.run("gh", "release", "list", *options))
        is_latest = versions.is_latest(self.version, [each["tagName"] for each in releases if not each["isDraft"]])
        image = self._push_image(registry, images, is_latest=is_latest)
        latest = f"--latest={str(is_latest).lower()}"
        if versions.release_tag(self.version) in [each["tagName"] for each in releases]:
            self._release("edit", "--draft=false", latest)
        else:
            notes = f"The container image is `{image}`. Before you upgrade, read `pykbroker/manual/upgrading.md`."
            self._release("create", "--verify-tag", "--title", self.version, "--notes", notes, latest)

    def _check_approval(self) -> None:
        """Requires reviewers, because GitHub creates a missing environment without any, and then does not wait."""
        rules = self._api(f"environments/{ENVIRONMENT}").get("protection_rules", [])
        if not any(rule["type"] == "required_reviewers" and rule.get("reviewers") for rule in rules):
            raise ReleaseError(
                f"The environment {ENVIRONMENT!r} has no required reviewer, so this run was not approved. "
                "Add one as tools/docs/releasing.md describes, and re-run this job."
            )

    def _reserve_version(self, commit: str) -> None:
        """Keeps a repeated release from mixing two commits, as the package index keeps the files that it has.

        The commit is recorded in a git reference outside refs/tags, which stays if the release's tag is moved.
        """
        name = f"published/{versions.release_tag(self.version)}"
        reference = f"refs/{name}"
        commits = {each["ref"]: each["object"]["sha"] for each in self._api(f"git/matching-refs/{name}")}
        earlier = commits.get(reference)
        if earlier is None:
            self._api("git/refs", "--raw-field", f"ref={reference}", "--raw-field", f"sha={commit}")
        elif earlier != commit:
            raise ReleaseError(
                f"{reference} shows that commit {earlier} has been published as {self.version}, at least in part. "
                "Release this commit with a new version."
            )

    def _push_image(self, registry: str, images: Path, *, is_latest: bool) -> str:
        """Pushes the image of each architecture, and joins them under one name. Returns that name."""
        name = f"{registry}/{self.repository.partition('/')[0].lower()}/pykbroker"  # Docker rejects capital letters
        image = f"{name}:{self.version}"
        parts = {architecture: f"{image}-{architecture}" for architecture in ARCHITECTURES}
        for architecture, part in parts.items():
            self.run("docker", "load", "--input", images / f"{architecture}.tar")
            self.run("docker", "tag", f"pykbroker:{architecture}", part)
            self.run("docker", "push", part)
        # `docker manifest create` rejects the parts if Docker keeps its images in containerd.
        latest = ["--tag", f"{name}:latest"] if is_latest else []
        self.run("docker", "buildx", "imagetools", "create", "--tag", image, *latest, *parts.values())
        return image

    def _api(self, path: str, *options: str) -> Any:
        return json.loads(self.run("gh", "api", f"repos/{self.repository}/{path}", *options))

    def _release(self, action: str, *arguments: str) -> None:
        self.run("gh", "release", action, versions.release_tag(self.version), "--repo", self.repository, *arguments)
