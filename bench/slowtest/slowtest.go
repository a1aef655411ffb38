// Package slowtest assigns tests to tiers. An unmarked test always runs, Skip leaves a test out of `go test -short`,
// BeforeMerge also leaves it out of a plain `go test`, and Nightly also leaves it out of .ci/run. docs/CONTRIBUTING.md
// says when to run each tier.
package slowtest

import (
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
)

// These environment variables configure the tiers. They are not flags, because `go test` rejects a flag unless every
// package defines it.
const (
	beforeMergeEnv = "TROUPE_TEST_BEFORE_MERGE"
	nightlyEnv     = "TROUPE_TEST_NIGHTLY"
	timeLimitsEnv  = "TROUPE_TEST_TIME_LIMITS"
)

// Skip skips the test under -short. Call it at the start of any test that takes a second or more, or that starts a
// cluster and waits for timeouts.
func Skip(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test is slow and does not run under -short")
	}
}

// BeforeMerge skips the test unless the nightly tier is running, or the -run flag has selected it. It is for slow tests
// that every change must pass. Call it within the Test function and not in a helper, because .ci/before-merge searches
// the source for the tests to select.
func BeforeMerge(t testing.TB) {
	t.Helper()
	skipUnlessSelected(t, ".ci/before-merge")
}

// Everyday is Skip for a subtest whose siblings call BeforeMerge. It keeps .ci/before-merge, which selects whole tests,
// from repeating the subtest.
func Everyday(t testing.TB) {
	t.Helper()
	Skip(t)
	skipBeforeMerge(t)
}

// Nightly skips the test unless the nightly tier is running, or the -run flag has selected it. It is for slow tests
// that run third-party programs, or whose main behaviour the simulation or a faster test also covers.
func Nightly(t testing.TB) {
	t.Helper()
	skipBeforeMerge(t)
	skipUnlessSelected(t, "the nightly tier")
}

func skipBeforeMerge(t testing.TB) {
	t.Helper()
	if os.Getenv(beforeMergeEnv) != "" {
		t.Skip("this test does not belong to .ci/before-merge")
	}
}

func skipUnlessSelected(t testing.TB, tier string) {
	t.Helper()
	Skip(t)
	if os.Getenv(nightlyEnv) == "" && flag.Lookup("test.run").Value.String() == "" {
		t.Skipf("this test belongs to %s; select it with -run, or set %s=1", tier, nightlyEnv)
	}
}

// TimeLimits reports whether a test may put an upper bound on real time. That requires an idle machine and no race
// detector, so only one part of the nightly tier turns it on.
func TimeLimits() bool { return os.Getenv(timeLimitsEnv) != "" }

// RaiseParallelism lets at least n tests run in parallel, unless the -parallel flag was given. Call it from the
// TestMain of a package whose tests spend most of their time waiting.
func RaiseParallelism(n int) {
	const name = "test.parallel"
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	if !given {
		_ = flag.Set(name, strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))) // The flag exists and takes any integer.
	}
}

// RaceDetector reports whether the test binary was built with the race detector, which makes it several times slower.
func RaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
