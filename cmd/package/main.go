// Command package builds Troupe's deb, rpm and container image into the folder dist:
//
//	go run -C cmd/package . [-arch arm64] deb rpm image
//
// It is a module of its own, so that the libraries for these formats are no dependencies of Troupe.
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

// root is the repository, seen from this folder.
const root = "../.."

// release is a program that was built, and is to be packed.
type release struct {
	program, version, arch string
	out                    string // the folder for packages
	authorities            string // a PEM file for the image
}

// formats make a package each, and return its file.
var formats = map[string]func(*release) (string, error){
	"deb":   func(r *release) (string, error) { return r.system("deb") },
	"rpm":   func(r *release) (string, error) { return r.system("rpm") },
	"image": (*release).image,
}

const usualAuthorities = "/etc/ssl/certs/ca-certificates.crt"

func main() {
	var r release
	flag.StringVar(&r.arch, "arch", runtime.GOARCH, "the processor: amd64 or arm64")
	flag.StringVar(&r.out, "out", filepath.Join(root, "dist"), "the `folder` for the packages")
	flag.StringVar(&r.authorities, "authorities", usualAuthorities, "the PEM `file` by which the image checks servers, such as that of a webhook")
	flag.Parse()
	if err := r.pack(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func (r *release) pack(names []string) (err error) {
	if len(names) == 0 {
		return errors.New("say what to build: go run -C cmd/package . deb rpm image")
	}
	for _, name := range names {
		if formats[name] == nil {
			return fmt.Errorf("%s is no format: give deb, rpm or image", name)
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

// build builds a program that needs no library. The version is read from the source, as the program may not run here.
func (r *release) build() error {
	source, err := os.ReadFile(filepath.Join(root, "gateway/version/version.go"))
	found := regexp.MustCompile(`const Number = "(.+)"`).FindSubmatch(source)
	if found == nil {
		return errors.Join(errors.New("the version was not found: run this as go run -C cmd/package"), err)
	}
	r.version, r.program = string(found[1]), filepath.Join(r.out, "troupe-linux-"+r.arch)
	cmd := exec.Command("go", "build", "-C", root, "-trimpath", "-ldflags=-s", "-o", r.program, "./cmd/troupe")
	cmd.Env, cmd.Stderr = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+r.arch), os.Stderr
	return cmd.Run()
}
