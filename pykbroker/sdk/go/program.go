package pykbroker

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

const (
	urlPrefix     = "pykbroker http: "
	startTimeout  = time.Minute
	installAdvice = "Install pykbroker " + Version + " or later with `uv tool install`, as its README describes," +
		" or set PYKBROKER to the absolute path of the program."
)

// The program outlives the test that starts it, so it must not inherit that test's t.Setenv or t.Chdir.
var (
	initialEnvironment  = os.Environ()
	initialDirectory, _ = os.Getwd() // on an error it is empty, which means the current directory
)

var ownProgram struct {
	once sync.Once
	url  string
	err  error
	// The program ends when this pipe closes. Without a reference, the garbage collector would close the pipe.
	stdin io.Closer
}

// ownProgramURL starts `pykbroker kits` at the first call.
func ownProgramURL() (string, error) {
	ownProgram.once.Do(func() {
		program := strings.TrimSpace(os.Getenv("PYKBROKER"))
		if program == "" {
			program = "pykbroker"
		}
		ownProgram.url, ownProgram.stdin, ownProgram.err = startProgram(program, startTimeout)
	})
	return ownProgram.url, ownProgram.err
}

func startProgram(program string, timeout time.Duration) (string, io.Closer, error) {
	command := exec.Command(program, "kits")
	command.Env, command.Dir = initialEnvironment, initialDirectory
	stdin, output, err := startWithPipes(command)
	if err != nil {
		return "", nil, fmt.Errorf("pykbroker: the program is missing or cannot be run: %w\n%s", err, installAdvice)
	}
	defer output.Close()
	timer := time.AfterFunc(timeout, func() { output.Close() })
	url, printed := readURL(output)
	isInTime := timer.Stop()
	if url != "" {
		return url, stdin, nil
	}
	_ = command.Process.Kill() // fails only if the program has exited already
	ending := command.Wait()
	problem := fmt.Sprintf("did not print its URL within %v", timeout)
	if isInTime {
		problem = fmt.Sprintf("exited without printing its URL (%v), so it may be too old", ending)
	}
	return "", nil, fmt.Errorf("pykbroker: `%s kits` %s. It printed:\n%s%s", program, problem, printed, installAdvice)
}

// startWithPipes gives the program one pipe for stdout and stderr. If the program inherited the test's own,
// `go test` would wait for it.
func startWithPipes(command *exec.Cmd) (stdin io.Closer, output io.ReadCloser, err error) {
	if stdin, err = command.StdinPipe(); err != nil {
		return nil, nil, err
	}
	if output, err = command.StdoutPipe(); err != nil {
		return nil, nil, err
	}
	command.Stderr = command.Stdout
	return stdin, output, command.Start()
}

// readURL reads up to the line with the URL. If the output ends before that line, it returns the output instead.
func readURL(output io.Reader) (url, printed string) {
	var others strings.Builder
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if _, url, found := strings.Cut(lines.Text(), urlPrefix); found {
			return strings.TrimSpace(url), ""
		}
		others.WriteString(lines.Text() + "\n")
	}
	return "", others.String()
}
