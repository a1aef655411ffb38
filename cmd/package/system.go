package main

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers the format
)

// systemPackage builds a deb or an rpm from system/nfpm.yaml.
func (r *release) systemPackage(format string) (string, error) {
	variables := map[string]string{"BINARY": r.binary, "VERSION": r.version, "ARCH": r.arch}
	lookup := func(name string) string { return variables[name] }
	config, err := nfpm.ParseFileWithEnvMapping("system/nfpm.yaml", lookup)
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
