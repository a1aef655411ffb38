package server

import (
	"fmt"
	"os"
	"strconv"

	"github.com/troupedb/troupe/coordinator/saga"
)

// slicesVariable makes commands that handle more than one element leave their event loops, and go on in slices of so many. It is
// for tests.
const slicesEnvVar = "TROUPE_TEST_SLICES"

func configureTestSlices(env *saga.Env) error {
	text, ok := os.LookupEnv(slicesEnvVar)
	if !ok {
		return nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return fmt.Errorf("%s: %q is no number of elements", slicesEnvVar, text)
	}
	env.Slices = saga.SliceLimits{MaxInline: 1, PerStep: n}
	return nil
}
