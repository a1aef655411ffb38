//go:build linux

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/version"
)

var (
	systems       = []string{"linux", "darwin"}
	architectures = []string{"amd64", "arm64"}
)

// buildRelease runs the release script of a repository into a new directory, and returns that directory.
func buildRelease(t *testing.T, repository string, env ...string) (string, error) {
	requireTools(t, "goreleaser", "helm", "syft", "jq")
	dir := t.TempDir()
	const script = `umask 077 && exec "$0"/cmd/package/release "$1"`
	_, err := run("", "env", append(env, "sh", "-c", script, repository, dir)...)
	return dir, err
}

// cloneRepository returns a new clone of the current commit.
func cloneRepository(t *testing.T) string {
	dir := t.TempDir()
	output(t, "git", "clone", "--quiet", root, dir)
	return dir
}

func TestReleaseHasEveryPlatform(t *testing.T) {
	for _, system := range systems {
		for _, arch := range architectures {
			dir := t.TempDir()
			output(t, "tar", "-xf", released(t, "troupe_VERSION_"+system+"_"+arch+".tar.gz"), "-C", dir)
			settings := output(t, "go", "version", "-m", dir+"/troupe")
			for _, want := range []string{"GOOS=" + system, "GOARCH=" + arch, "CGO_ENABLED=0", "vcs.modified=false"} {
				if !strings.Contains(settings, want) {
					t.Errorf("%s/%s: the binary's settings lack %s:\n%s", system, arch, want, settings)
				}
			}
			bill := output(t, "cat", released(t, "troupe_VERSION_"+system+"_"+arch+".cdx.json"))
			licenses := output(t, "cat", dir+"/THIRD_PARTY_LICENSES")
			for line := range strings.Lines(settings) {
				if f := strings.Fields(line); f[0] == "dep" &&
					!(strings.Contains(bill, `"`+f[1]+`"`) && strings.Contains(licenses, f[1]+":")) {
					t.Errorf("%s/%s: %s is missing from the bill of materials or the licenses", system, arch, f[1])
				}
			}
		}
	}
	output(t, "env", "-C", released(t, "."), "sha256sum", "--check", "--strict", "SHA256SUMS")
}

// The second build is made later, in another directory and time zone, and with another umask and other Go settings.
func TestReleaseIsReproducible(t *testing.T) {
	want := output(t, "cat", released(t, "SHA256SUMS"))
	dir, err := buildRelease(t, cloneRepository(t), "TZ=Asia/Tokyo", "GOFLAGS=-tags=testhooks")
	check(t, err)
	if got := output(t, "cat", dir+"/SHA256SUMS"); got != want {
		t.Errorf("the first build has\n%sbut the second has\n%s", want, got)
	}
}

func TestReleaseRefusesWrongTag(t *testing.T) {
	repository := cloneRepository(t)
	output(t, "git", "-C", repository, "tag", "v99.0.0")
	if _, err := buildRelease(t, repository); err == nil || !strings.Contains(err.Error(), "the tag is v99.0.0") {
		t.Errorf("got %v, want an error about the tag", err)
	}
}

// TestPublish builds a tagged release and pushes it to a registry on the loopback interface.
func TestPublish(t *testing.T) {
	requireTools(t, "crane")
	address := "127.0.0.1:" + freePorts(t, 1)[0]
	start(t, exec.Command("crane", "registry", "serve", "--address", address))
	repository, images := cloneRepository(t), address+"/troupe"
	output(t, "git", "-C", repository, "tag", "--force", "v"+version.Number)
	dir, err := buildRelease(t, repository, "IMAGE_REPOSITORY="+images)
	check(t, err)
	if _, err := run("", "env", "IMAGE_REPOSITORY="+images+"2", "./publish", dir, "--plain-http"); err == nil {
		t.Error("a chart that names another repository was published")
	}
	output(t, "env", "IMAGE_REPOSITORY="+images, "./publish", dir, "--plain-http")

	var index struct {
		Manifests []struct{ Platform struct{ Architecture string } }
	}
	check(t, json.Unmarshal([]byte(output(t, "crane", "manifest", images+":"+version.Number)), &index))
	var got []string
	for _, m := range index.Manifests {
		got = append(got, m.Platform.Architecture)
	}
	if !slices.Equal(got, architectures) {
		t.Errorf("the image has the architectures %v", got)
	}
	text := output(t, "helm", "template", "troupe", "oci://"+images+"/charts/troupe", "--plain-http")
	if want := `image: "` + images + ":" + version.Number + `"`; !strings.Contains(text, want) {
		t.Errorf("the published chart lacks %s", want)
	}
}

// released returns the path of a file of the release under test. In its name, VERSION stands for the version, and ARCH
// for this machine's architecture. It skips the test if there is no release.
func released(t *testing.T, name string) string {
	t.Helper()
	dir := os.Getenv("TROUPE_RELEASE")
	if dir == "" {
		t.Skip("set TROUPE_RELEASE to the absolute path of a directory that cmd/package/release has filled")
	}
	return filepath.Join(dir, strings.NewReplacer("VERSION", version.Number, "ARCH", runtime.GOARCH).Replace(name))
}

// The files of a release that several tests use.
const (
	chartFile = "troupe-VERSION.tgz"
	imageFile = "troupe_VERSION_ARCH.image.tar"
)
