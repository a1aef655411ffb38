package target

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

func TestModuleRoot(t *testing.T) {
	root, err := ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(root, "bench", "conformance", "target")); err != nil {
		t.Errorf("%s does not contain this package: %v", root, err)
	}
}

func TestRedisStartsRespondsAndStops(t *testing.T) {
	s := StartRedis(t, "--databases", "3")
	c, err := client.Dial(s.Addr, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if v, err := c.Do(time.Second, "SELECT", "3"); err != nil || v.Kind != client.Error {
		t.Errorf("SELECT 3 with 3 databases: got %v %v, want an error reply", v.Format(), err)
	}
	if err := s.Stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	select {
	case <-s.Done():
	default:
		t.Error("Stop returned before the process exited")
	}
	if err := s.Stop(); err != nil {
		t.Errorf("second stop: %v", err)
	}
	if s.Log() == "" {
		t.Error("no output was captured")
	}
}

func TestKilledServerReportsError(t *testing.T) {
	s := StartRedis(t)
	s.Kill()
	if s.Stop() == nil {
		t.Error("a killed server reported a clean exit")
	}
}
