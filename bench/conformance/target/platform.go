package target

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/build"
	"os"
	"os/exec"
	"path/filepath"
)

// A Platform is a variant of the binary that lets a Linux machine run the code for another kind of machine.
type Platform string

const (
	// Native is the binary for the machine that runs the test.
	Native Platform = ""
	// ARM64 is the binary for linux/arm64. It runs under qemu-aarch64, which must be on PATH.
	ARM64 Platform = "arm64"
	// Portable is the native binary with the files of package eventloop that macOS compiles. It has no epoll driver.
	Portable Platform = "portable"
)

// SelectedPlatform returns the platform in TROUPE_TEST_PLATFORM, on which nodes run unless their test chooses one.
func SelectedPlatform() Platform { return Platform(os.Getenv("TROUPE_TEST_PLATFORM")) }

// compile runs go build with the given flags, and returns the path of a program that runs the resulting binary.
func (p Platform) compile(root, bin string, flags ...string) (string, error) {
	cmd := exec.Command("go", append([]string{"build", "-o", bin}, flags...)...)
	cmd.Dir = filepath.Join(root, "cmd", "troupe")
	switch p {
	case ARM64:
		cmd.Env = append(cmd.Environ(), "GOARCH=arm64", "CGO_ENABLED=0")
		cmd.Args = append(cmd.Args, "-trimpath") // TestNoFusedMultiplyAdd identifies files by their import paths.
	case Portable:
		overlay, err := writeMacOSOverlay(filepath.Join(root, "gateway", "eventloop"), filepath.Dir(bin))
		if err != nil {
			return "", err
		}
		cmd.Args = append(cmd.Args, "-overlay", overlay)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	if p == ARM64 {
		return writeEmulatorScript(bin)
	}
	return bin, nil
}

// writeEmulatorScript returns the path of a script that runs an arm64 binary. Because the script names the emulator,
// the kernel needs no handler for foreign binaries.
func writeEmulatorScript(bin string) (string, error) {
	script := bin + ".sh"
	return script, os.WriteFile(script, []byte("#!/bin/sh\nexec qemu-aarch64 \"${0%.sh}\" \"$@\"\n"), 0o755)
}

// writeMacOSOverlay returns the path of a file for go build's flag -overlay, which replaces the files of the package in
// source with those that macOS compiles. It writes its files to dir.
func writeMacOSOverlay(source, dir string) (string, error) {
	macOS := build.Default
	macOS.GOOS = "darwin"
	pkg, err := macOS.ImportDir(source, 0)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for _, name := range pkg.IgnoredGoFiles {
		replace[filepath.Join(source, name)] = ""
	}
	for _, name := range pkg.GoFiles {
		text, err := os.ReadFile(filepath.Join(source, name))
		if err != nil {
			return "", err
		}
		unconstrained := filepath.Join(dir, name)
		replace[filepath.Join(source, name)] = unconstrained
		if err := os.WriteFile(unconstrained, bytes.TrimPrefix(text, []byte("//go:build !linux")), 0o644); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o644)
}
