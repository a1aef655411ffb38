// Package memory derives a node's memory limit from its container, and tells other nodes when the node is full.
package memory

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// ContainerLimit returns the memory limit of the process's control group (version 1 or 2) in bytes, or 0 if there
// is none.
func ContainerLimit() (int64, error) {
	limit, err := memlimit.FromCgroup()
	switch {
	case errors.Is(err, memlimit.ErrNoLimit), errors.Is(err, memlimit.ErrNoCgroup),
		errors.Is(err, memlimit.ErrCgroupsNotSupported):
		return 0, nil
	case err != nil:
		return 0, fmt.Errorf("read the cgroup memory limit: %w", err)
	}
	return int64(min(limit, math.MaxInt64)), nil
}

// Available returns the memory of the machine in bytes, or the limit of the process's control group if that is lower.
// A limit that cannot be read, for example because control groups are not mounted, counts as none.
func Available() (int64, error) { return available(ContainerLimit) }

func available(containerLimit func() (int64, error)) (int64, error) {
	machine, err := memlimit.FromSystem()
	if err != nil {
		return 0, errors.New("the size of the machine's memory is unknown")
	}
	if container, err := containerLimit(); err == nil && container > 0 && uint64(container) < machine {
		return container, nil
	}
	return int64(machine), nil
}

// These constants divide a container's memory by default. Memory that is not assigned to data is headroom for overhead,
// fragmentation and garbage on the Go heap.
const (
	containerDataPercent = 70
	// minContainerHeadroom covers the overhead that does not depend on the amount of data: the program itself and the
	// replication backlog. In a very small container, data still gets minContainerDataPercent.
	minContainerHeadroom    = 128 << 20
	minContainerDataPercent = 25
	containerClientsPercent = 10
)

// InitialSettings returns the initial memory settings. An explicit maxMemory, including 0, is used as given. Otherwise
// maxmemory and maxmemory-clients are derived from limit, which is the result of ContainerLimit.
func InitialSettings(maxMemory string, limit int64, log *slog.Logger) map[string]string {
	switch {
	case maxMemory != "":
		return map[string]string{"maxmemory": maxMemory}
	case limit == 0:
		return nil
	}
	onePercent := limit / 100
	data := max(min(onePercent*containerDataPercent, limit-minContainerHeadroom), onePercent*minContainerDataPercent)
	log.Info("maxmemory derived from the container memory limit", "maxmemory", data, "container_limit", limit)
	return map[string]string{
		"maxmemory":         strconv.FormatInt(data, 10),
		"maxmemory-clients": strconv.FormatInt(onePercent*containerClientsPercent, 10),
	}
}
