"""The files that the Dockerfile needs, and its user."""

from tests.image.dockerfile import FOLDER, instructions


def test_the_user_is_a_number_so_that_kubernetes_accepts_run_as_non_root() -> None:
    assert dict(instructions())["USER"] == "1000"


def test_the_build_context_has_all_that_is_copied() -> None:
    kept = [line[1:] for line in (FOLDER / "Dockerfile.dockerignore").read_text().split() if line.startswith("!")]
    copies = [rest for word, rest in instructions() if word == "COPY" and not rest.startswith("--from")]
    copied = [source for rest in copies for source in rest.split()[:-1]]
    assert copied
    assert [source for source in copied if not any(f"{source}/".startswith(f"{one}/") for one in kept)] == []
