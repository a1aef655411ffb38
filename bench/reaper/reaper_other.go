//go:build !linux

package reaper

func start() error { return nil }
