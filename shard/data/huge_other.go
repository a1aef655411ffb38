//go:build !linux

package data

func adviseHuge([]byte) {}

func adviseSmall([]byte) {}

func dropPages([]byte) bool { return false }
