package pykbroker

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// reportResult sends the test's outcome to the broker, and logs the diagnoses. It must run as a cleanup of the test.
func (k *Kit) reportResult(t testing.TB) {
	t.Helper()
	args := Args{"test": nameOf(t), "outcome": "passed"}
	message, _ := k.failures.LoadAndDelete(t.Name())
	// Go marks a test that panics or calls runtime.Goexit as failed only after its cleanups.
	switch exit, place := earlyExit(); {
	case exit == panicFunction:
		args["outcome"], args["error"] = "failed", place+"panic"
	case t.Failed() || exit == goexitFunction && !t.Skipped():
		args["outcome"] = "failed"
		if message != nil {
			args["error"] = fmt.Sprint(place, message)
		} else if place != "" {
			args["error"] = place + "the test failed here"
		}
	case t.Skipped():
		args["outcome"] = "skipped"
	}
	var response struct {
		Report string `json:"report"`
	}
	if err := k.TryCall("test_result", args, &response); err != nil {
		t.Error(err)
	} else if response.Report != "" {
		t.Log(response.Report)
	}
}

const (
	panicFunction  = "runtime.gopanic"
	goexitFunction = "runtime.Goexit" // t.Fatal and t.Skip call it
)

// earlyExit returns the function that is unwinding this goroutine, if any, and "FILE:LINE: " of the test that caused it.
// Cleanups run in a deferred call, so those frames are still on the stack.
func earlyExit() (exit, place string) {
	callers := make([]uintptr, 256)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if exit == "" && (frame.Function == panicFunction || frame.Function == goexitFunction) {
			exit = frame.Function
		} else if exit != "" && strings.HasSuffix(frame.File, "_test.go") {
			return exit, fmt.Sprintf("%s:%d: ", filepath.Base(frame.File), frame.Line)
		}
	}
	return exit, ""
}
