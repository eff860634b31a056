package pykbroker

import (
	"os"
	"path/filepath"
)

// Project starts the kit from this project file, instead of the pykbroker.toml in the package's directory or above it.
// A relative path begins at the package's directory.
func Project(path string) Option {
	return func(args Args) { args["project"] = path }
}

// NoProject ignores pykbroker.toml.
func NoProject() Option {
	return func(args Args) { args["project"] = false }
}

// NoProjectRecords starts the kit with the project's topics and schemas, but without its records.
func NoProjectRecords() Option {
	return func(args Args) { args["project_records"] = false }
}

// Snapshot starts the kit from a file or a name of `pykbroker snapshot save`. A relative path begins at the package's
// directory.
func Snapshot(pathOrName string) Option {
	return func(args Args) { args["snapshot"] = pathOrName }
}

// dependOnFiles makes `go test` run the test again if the snapshot or a file of the project changes, or a project file
// appears. The cache's key has the module's files that the test process itself looks at, so the results are not needed.
func (k *Kit) dependOnFiles() {
	_ = os.Getenv("PYKBROKER_PROJECT")
	for _, file := range k.files {
		_, _ = os.Stat(file)
	}
	for folder := initialDirectory; folder != filepath.Dir(folder); folder = filepath.Dir(folder) {
		_, _ = os.Stat(filepath.Join(folder, "pykbroker.toml"))
	}
}
