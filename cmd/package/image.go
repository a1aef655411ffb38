package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// nonroot is the user and group ID that the image runs as. The Helm chart uses the same value.
const nonroot = 65532

var imageEnv = []string{"PATH=/bin", "TROUPE_BIND=0.0.0.0", "TROUPE_DIR=/data"}

// image builds a container image with no base layer, writes it to a file for docker load or podman load, and returns
// the file's path.
func (r *release) image() (string, error) {
	files, err := r.imageFiles()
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
			"org.opencontainers.image.version":  r.version,
			"org.opencontainers.image.licenses": "Apache-2.0",
		},
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: r.arch, RootFS: v1.RootFS{Type: "layers"}, Config: config,
	})
	if err != nil {
		return "", err
	}
	if image, err = mutate.AppendLayers(image, layer); err != nil {
		return "", err
	}
	tag, err := name.NewTag("troupe:" + r.version)
	if err != nil {
		return "", err
	}
	file := filepath.Join(r.out, fmt.Sprintf("troupe-image-%s-%s.tar", r.version, r.arch))
	return file, tarball.WriteToFile(file, tag, image)
}

// imageFiles returns the contents of the image as a tar archive.
func (r *release) imageFiles() ([]byte, error) {
	var all bytes.Buffer
	w := tar.NewWriter(&all)
	for _, f := range []struct {
		name, from string // from is empty for a directory
		mode       int64
		owner      int
	}{
		{"bin/", "", 0o755, 0}, {"bin/troupe", r.binary, 0o755, 0},
		{"LICENSE", filepath.Join(root, "LICENSE"), 0o644, 0},
		{"etc/", "", 0o755, 0}, {"etc/ssl/", "", 0o755, 0}, {"etc/ssl/cert.pem", r.caBundle, 0o644, 0},
		{"data/", "", 0o750, nonroot}, {"tmp/", "", 0o1777, 0},
	} {
		var content []byte
		if f.from != "" {
			var err error
			if content, err = os.ReadFile(f.from); err != nil {
				return nil, err
			}
		}
		header := &tar.Header{Name: f.name, Mode: f.mode, Uid: f.owner, Gid: f.owner, Size: int64(len(content))}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return all.Bytes(), err
}
