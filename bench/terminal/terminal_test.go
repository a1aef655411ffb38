package terminal

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// Program returns a command that can be pasted into a shell, regardless of how the program was started.
func TestProgram(t *testing.T) {
	const cached = "/home/a/.cache/go-build/5d/5df9dbdf1669a89dd053b69c0c6a67663f97f7bfbb017ad364507caa1230fac0-d" +
		"/troupe"
	for _, c := range []struct {
		word, executable string
		inModule         bool
		want             string
	}{
		{"troupe", "/usr/local/bin/troupe", false, "troupe"},
		{"troupe", "/home/a/go/bin/troupe", true, "troupe"},
		{"./troupe", "/home/a/troupe/troupe", true, "./troupe"},
		{"/opt/my tools/troupe", "/opt/my tools/troupe", false, "'/opt/my tools/troupe'"},
		{"/tmp/go-build1932810211/b001/exe/troupe", "/tmp/go-build1932810211/b001/exe/troupe", true,
			"go run ./cmd/troupe"},
		{cached, cached, true, "go run ./cmd/troupe"},
		{cached, cached, false, "go run github.com/troupedb/troupe/cmd/troupe"},
		{"../go-build/troupe", "/src/go-build/troupe", false, "../go-build/troupe"},
	} {
		if got := program(c.word, c.executable, c.inModule); got != c.want {
			t.Errorf("%s, started as %s: %s, want %s", c.executable, c.word, got, c.want)
		}
	}
}

func TestHints(t *testing.T) {
	for text, want := range map[string]string{
		"see `troupe cluster status`, or start it with `troupe`": "see `./troupe cluster status`, or start it with " +
			"`./troupe`",
		"the cluster troupe, `troupes`": "the cluster troupe, `troupes`",
	} {
		if got := expandHints(text, "./troupe"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// Screen.Write expands hints but returns the length of the original text.
func TestScreenExpandsHints(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	text := "see `troupe cluster status`\n"
	if n, err := NewScreen(f).Write([]byte(text)); n != len(text) || err != nil {
		t.Errorf("Write returned %d, %v; want %d, nil", n, err, len(text))
	}
	if got, _ := os.ReadFile(f.Name()); string(got) != ExpandHints(text) {
		t.Errorf("the screen wrote %q, want %q", got, ExpandHints(text))
	}
}

func TestClosest(t *testing.T) {
	flags := []string{"port", "bind", "join", "name", "log-level", "requirepass", "bootstrap-expect", "gossip-port"}
	for word, want := range map[string]string{
		"prot": "port", "ports": "port", "loglevel": "log-level", "requirepas": "requirepass",
		"expect": "bootstrap-expect",
		"pass":   "requirepass", "x": "", "": "", "appendonly": "", "verbose": "", "unbind": "", "no-gossip-port": "",
	} {
		if got := Closest(word, flags); got != want {
			t.Errorf("%q: %q, want %q", word, got, want)
		}
	}
}

// Files and pipes get plain text, 80 columns wide.
func TestNoColorWithoutTerminal(t *testing.T) {
	var out bytes.Buffer
	if s := StyleOf(&out); s.Good("a")+s.Bad("b")+s.Warn("c")+s.Bold("d") != "abcd" {
		t.Error("output to a buffer is colored")
	}
	if IsTerminal(&out) || Width(&out) != 80 {
		t.Error("a buffer is treated as a terminal")
	}
	if got := (Style{enabled: true}).Bold("x"); got != "\x1b[1mx\x1b[0m" {
		t.Errorf("Bold returned %q, want the text between bold and reset codes", got)
	}
}

func TestHumanReadableLog(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(newLogHandler(&out, Style{}, slog.LevelInfo)).With("node", "n1")
	log.Debug("nothing")
	log.Warn("node down", "shards", 5, "error", "no answer")
	slog.New(newLogHandler(&out, Style{}, slog.LevelInfo)).Info("node up")
	want := regexp.MustCompile(`^\d\d:\d\d:\d\d WARN node down node=n1 shards=5 error="no answer"\n` +
		`\d\d:\d\d:\d\d INFO node up \n$`)
	if !want.MatchString(out.String()) {
		t.Errorf("the log is %q, want a match for %q", out.String(), want)
	}
}

func TestWrapKeepsCommandsOnOneLine(t *testing.T) {
	const want = "Then run\n`troupe cluster status --host 127.0.0.1 --port 7000`.\nDone."
	if got := Wrap("Then run `troupe cluster status --host 127.0.0.1 --port 7000`. Done.", 20, ""); got != want {
		t.Errorf("got %q", got)
	}
}
