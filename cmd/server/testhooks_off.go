//go:build !testhooks

package server

// readEnvironment does nothing, because only builds with the tag testhooks take test hooks from the environment.
func (*TestHooks) readEnvironment() error { return nil }
