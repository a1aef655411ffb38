// Command package builds Troupe's deb, rpm and container image into the dist directory:
//
//	go run -C cmd/package . [-arch arm64] deb rpm image
//
// It is a separate module, so that the packaging libraries do not become dependencies of Troupe.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
)

// root is the repository root, relative to this directory.
const root = "../.."

// release describes the binary to be packaged.
type release struct {
	binary, version, arch string
	out                   string // output directory
	caBundle              string // PEM file with the CA certificates for the image
}

// formats maps each format to a function that builds the package and returns its path.
var formats = map[string]func(*release) (string, error){
	"deb":   func(r *release) (string, error) { return r.systemPackage("deb") },
	"rpm":   func(r *release) (string, error) { return r.systemPackage("rpm") },
	"image": (*release).image,
}

const defaultCABundle = "/etc/ssl/certs/ca-certificates.crt"

func main() {
	var r release
	flag.StringVar(&r.arch, "arch", runtime.GOARCH, "target architecture: amd64 or arm64")
	flag.StringVar(&r.out, "out", filepath.Join(root, "dist"), "output `directory` for the packages")
	flag.StringVar(&r.caBundle, "ca-bundle", defaultCABundle,
		"PEM `file` with the CA certificates that the image trusts, for example for webhooks")
	flag.Parse()
	if err := r.buildPackages(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func (r *release) buildPackages(names []string) (err error) {
	if len(names) == 0 {
		return errors.New("no format given; usage: go run -C cmd/package . deb rpm image")
	}
	for _, name := range names {
		if formats[name] == nil {
			return fmt.Errorf("unknown format %s; expected deb, rpm or image", name)
		}
	}
	if r.out, err = filepath.Abs(r.out); err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "Building troupe for linux/%s …\n", r.arch)
	if err := r.build(); err != nil {
		return err
	}
	for _, name := range names {
		file, err := formats[name](r)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		fmt.Println(file)
	}
	return nil
}

// build compiles a statically linked binary. It reads the version from the source, because a cross-compiled binary
// cannot be run to report its version.
func (r *release) build() error {
	source, err := os.ReadFile(filepath.Join(root, "gateway/version/version.go"))
	found := regexp.MustCompile(`const Number = "(.+)"`).FindSubmatch(source)
	if found == nil {
		return errors.Join(errors.New("cannot find the version; run this command as go run -C cmd/package"), err)
	}
	r.version, r.binary = string(found[1]), filepath.Join(r.out, "troupe-linux-"+r.arch)
	cmd := exec.Command("go", "build", "-C", root, "-trimpath", "-ldflags=-s", "-o", r.binary, "./cmd/troupe")
	cmd.Env, cmd.Stderr = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+r.arch), os.Stderr
	return cmd.Run()
}
