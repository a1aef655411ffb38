package memory

import (
	"errors"
	"testing"
)

func TestAvailable(t *testing.T) {
	const limit = 1 << 20
	if got, err := available(func() (int64, error) { return limit, nil }); got != limit || err != nil {
		t.Errorf("in a container, got %d and %v", got, err)
	}
	got, err := available(func() (int64, error) { return 0, errors.New("no cgroup2 mount found") })
	if got <= limit || err != nil {
		t.Errorf("without control groups, got %d and %v", got, err)
	}
}
