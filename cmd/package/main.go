// Command package writes a container image of a statically linked Troupe binary, for docker load or podman load:
//
//	go run -C cmd/package . [-out DIRECTORY] BINARY
//
// The script `release` calls it. GoReleaser builds the other packages, but it needs Docker or a registry for an image.
// This is a separate module, so that the image library does not become a dependency of Troupe.
package main

import (
	"archive/tar"
	"bytes"
	"debug/buildinfo"
	"encoding/pem"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"golang.org/x/crypto/x509roots/fallback/bundle"

	"github.com/troupedb/troupe/gateway/node/version"
)

// root is the repository root, relative to this directory.
const root = "../.."

// nonroot is the user and group ID that the image runs as. The Helm chart uses the same value.
const nonroot = 65532

var imageEnv = []string{"PATH=/bin", "TROUPE_BIND=0.0.0.0", "TROUPE_DIR=/data"}

// image describes a container image without a base layer.
type image struct {
	binary   string // path of the program
	licenses string // path of the licenses of the program's libraries, or empty
	tag      string
}

func main() {
	im := image{tag: version.Number}
	out := flag.String("out", filepath.Join(root, "dist"), "output `directory`")
	flag.StringVar(&im.licenses, "licenses", "", "`file` with the licenses of the binary's libraries")
	flag.Parse()
	if im.binary = flag.Arg(0); flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: go run -C cmd/package . [-out DIRECTORY] [-licenses FILE] BINARY")
		os.Exit(2)
	}
	file, err := im.write(*out)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(file)
}

// write writes the image to a file in dir, and returns the file's path.
func (im image) write(dir string) (string, error) {
	arch, err := architectureOf(im.binary)
	if err != nil {
		return "", err
	}
	files, err := im.files()
	if err != nil {
		return "", err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(files)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithCompressedCaching)
	if err != nil {
		return "", err
	}
	config := v1.Config{
		Entrypoint: []string{"/bin/troupe"}, User: fmt.Sprintf("%d:%[1]d", nonroot), WorkingDir: "/data",
		Env:          imageEnv,
		ExposedPorts: map[string]struct{}{"6379/tcp": {}, "9121/tcp": {}}, Volumes: map[string]struct{}{"/data": {}},
		Labels: map[string]string{
			"org.opencontainers.image.version":  im.tag,
			"org.opencontainers.image.licenses": "Apache-2.0",
			"org.opencontainers.image.source":   "https://github.com/troupedb/troupe",
		},
	}
	built, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: arch, RootFS: v1.RootFS{Type: "layers"}, Config: config,
	})
	if err != nil {
		return "", err
	}
	if built, err = mutate.AppendLayers(built, layer); err != nil {
		return "", err
	}
	tag, err := name.NewTag("troupe:" + im.tag)
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, fmt.Sprintf("troupe_%s_%s.image.tar", im.tag, arch))
	return file, tarball.WriteToFile(file, tag, built)
}

// architectureOf returns the GOARCH of a Go binary. It fails if the binary cannot run in an image without libraries.
func architectureOf(binary string) (string, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return "", err
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	if settings["GOOS"] != "linux" || settings["CGO_ENABLED"] != "0" {
		return "", fmt.Errorf("%s must be built with GOOS=linux and CGO_ENABLED=0", binary)
	}
	return settings["GOARCH"], nil
}

// files returns the contents of the image as a tar archive.
func (im image) files() ([]byte, error) {
	binary, err := os.ReadFile(im.binary)
	if err != nil {
		return nil, err
	}
	license, err := os.ReadFile(filepath.Join(root, "LICENSE"))
	if err != nil {
		return nil, err
	}
	type entry struct {
		name    string
		content []byte
		mode    int64
		owner   int
	}
	entries := []entry{
		{"bin/", nil, 0o755, 0}, {"bin/troupe", binary, 0o755, 0}, {"LICENSE", license, 0o644, 0},
		{"etc/", nil, 0o755, 0}, {"etc/ssl/", nil, 0o755, 0}, {"etc/ssl/cert.pem", trustedRoots(), 0o644, 0},
		{"data/", nil, 0o750, nonroot}, {"tmp/", nil, 0o1777, 0},
	}
	if im.licenses != "" {
		licenses, err := os.ReadFile(im.licenses)
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry{"THIRD_PARTY_LICENSES", licenses, 0o644, 0})
	}
	var all bytes.Buffer
	w := tar.NewWriter(&all)
	for _, e := range entries {
		header := &tar.Header{Name: e.name, Mode: e.mode, Uid: e.owner, Gid: e.owner, Size: int64(len(e.content))}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(e.content); err != nil {
			return nil, err
		}
	}
	err = w.Close()
	return all.Bytes(), err
}

// trustedRoots returns Mozilla's CA certificates in PEM format. They come from a module, because those of the machine
// would make the image depend on where it is built.
func trustedRoots() (certificates []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil { // A PEM file cannot express a constraint.
			certificates = append(certificates,
				pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return certificates
}
