package server

import (
	"fmt"
	"os"
	"strconv"

	"github.com/troupedb/troupe/coordinator/saga"
)

// slicesEnvVar names an environment variable for tests. If it is set, every command that handles more than one element
// leaves its event loop and runs in slices of that many elements.
const slicesEnvVar = "TROUPE_TEST_SLICES"

func configureTestSlices(env *saga.Env) error {
	text, ok := os.LookupEnv(slicesEnvVar)
	if !ok {
		return nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return fmt.Errorf("%s: %q is not a positive integer", slicesEnvVar, text)
	}
	env.Slices = saga.SliceLimits{MaxInline: 1, PerStep: n}
	return nil
}
