//go:build !windows

package pykbroker

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func writeScript(t *testing.T, script string) string {
	path := filepath.Join(t.TempDir(), "a program")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestOutputBeforeTheURLIsSkipped(t *testing.T) {
	t.Setenv("OF_ONE_TEST", "/wrong")
	script := `yes warning | head -n 50000 >&2; printf 'pykbroker http: http://url%s\r\n' "$OF_ONE_TEST"`
	url, stdin, err := startProgram(writeScript(t, script), startTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close()
	assertMatches(t, url, "^http://url$")
}

func TestAProgramThatPrintsNoURLIsStopped(t *testing.T) {
	_, _, err := startProgram(writeScript(t, "exec cat"), time.Millisecond)
	assertMatches(t, fmt.Sprint(err), "did not print its URL within 1ms")
}

func TestTheExitCodeAndOutputOfAFailedProgramAreShown(t *testing.T) {
	_, _, err := startProgram(writeScript(t, "printf 'no command' >&2; exit 2"), startTimeout)
	assertMatches(t, fmt.Sprint(err), `\(exit status 2\).*\nno command\nInstall`)
}
