package main

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers the format
)

// system builds a deb or an rpm from system/nfpm.yaml.
func (r *release) system(format string) (string, error) {
	known := map[string]string{"PROGRAM": r.program, "VERSION": r.version, "ARCH": r.arch}
	config, err := nfpm.ParseFileWithEnvMapping("system/nfpm.yaml", func(name string) string { return known[name] })
	if err != nil {
		return "", err
	}
	info, err := config.Get(format)
	if err != nil {
		return "", err
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return "", err
	}
	info = nfpm.WithDefaults(info)
	f, err := os.Create(filepath.Join(r.out, packager.ConventionalFileName(info)))
	if err != nil {
		return "", err
	}
	return f.Name(), errors.Join(packager.Package(info, f), f.Close())
}
