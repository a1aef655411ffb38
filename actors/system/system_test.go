package system

import (
	"log/slog"
	"testing"
)

func TestSmallRegistryKeepsTheSystemProcesses(t *testing.T) {
	s := New(slog.New(slog.DiscardHandler))
	defer s.Shutdown()
	for _, id := range []string{"deadletter", "eventstream"} {
		if _, ok := s.ProcessRegistry.GetLocal(id); !ok {
			t.Errorf("the process %q is not registered", id)
		}
	}
}
