//go:build !testhooks

package server

// readTestEnvironment does nothing, because only builds with the tag testhooks take test hooks from the environment.
func (*Config) readTestEnvironment() error { return nil }
