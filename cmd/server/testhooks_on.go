//go:build testhooks

package server

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/clock"
)

// readTestEnvironment sets the hooks that the environment specifies, so that tests can use them in a child process.
// docs/internals/testing.md lists the variables.
//
// Only this package may depend on the testhooks tag. The server that tests run then shares the compiled form of all
// other packages with the tests themselves.
func (cfg *Config) readTestEnvironment() error {
	h := &cfg.Test
	if id := os.Getenv("TROUPE_TEST_BOOT"); id != "" && cfg.Clock == nil {
		cfg.Clock = clock.SystemWithBootID(id)
	}
	if os.Getenv("TROUPE_TEST_NEXT_VERSION") != "" {
		h.simulateNextVersion()
	}
	if nextFormat != nil {
		h.OnTopology = nextFormat.observe
	}
	if os.Getenv("TROUPE_TEST_PANIC") != "" {
		h.Commands = append(h.Commands, panicCommand)
	}
	if os.Getenv("TROUPE_TEST_SHADOWS") != "" {
		h.Shadows = true
	}
	if text, ok := os.LookupEnv("TROUPE_TEST_LOG_DELAY"); ok && h.CommitDelay == nil {
		delay, err := time.ParseDuration(text)
		if err != nil {
			return fmt.Errorf("TROUPE_TEST_LOG_DELAY: %w", err)
		}
		h.CommitDelay = &delay
	}
	if text, ok := os.LookupEnv("TROUPE_TEST_SLICES"); ok && h.SliceSize == 0 {
		size, err := strconv.Atoi(text)
		if err != nil || size < 1 {
			return fmt.Errorf("TROUPE_TEST_SLICES: %q is not a positive integer", text)
		}
		h.SliceSize = size
	}
	return nil
}
