//go:build testhooks

package server

import (
	"fmt"
	"os"
	"strconv"
	"time"
)

// readEnvironment sets the hooks that the environment specifies, so that tests can use them in a child process:
// TROUPE_TEST_LOG_DELAY sets CommitDelay, and TROUPE_TEST_SLICES sets SliceSize.
func (h *TestHooks) readEnvironment() error {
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
