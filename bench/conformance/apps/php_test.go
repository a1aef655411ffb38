package apps

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestPHPRedis checks that a PHP program that uses sessions, transactions, scripts and an ACL user prints the same
// output with both servers.
func TestPHPRedis(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	if err := exec.Command("php", "--ri", "redis").Run(); err != nil {
		if os.Getenv("TROUPE_REQUIRE_CLIENTS") == "1" {
			t.Fatalf("TROUPE_REQUIRE_CLIENTS=1, but PHP with phpredis is missing: %v", err)
		}
		t.Skip("PHP with phpredis is missing")
	}
	run := func(port string) string {
		out, err := exec.CommandContext(t.Context(), "php", "testdata/phpredis.php", port).CombinedOutput()
		if err != nil || !strings.HasSuffix(string(out), "done\n") {
			t.Fatalf("%v\n%s", err, out)
		}
		return string(out)
	}
	redis, troupe := startServers(t)
	if got, want := run(troupe), run(redis); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
