//go:build !linux

package data

func adviseHuge([]byte) {}

func adviseSmall([]byte) {}

func dropPages([]byte) bool { return false }

func movePages(_, _ []byte) bool { return false }

const mapFlags = 0
