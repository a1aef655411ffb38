// Package clusterversion says which cluster versions this build supports.
//
// The cluster version makes rolling upgrades safe. A release must increment Current if it adds a catalog entry, message
// or file format that the previous release cannot read. It may use the addition only once the new version is in force
// (see topology.Topology.ClusterVersion). Only a change that keeps old and new nodes from sharing a cluster at all
// raises wireVersion in package membership instead.
//
// Directories and restore points record the version in force, so that an earlier release does not mistake a later
// format for damage.
package clusterversion

import "fmt"

// The range of versions that this release supports. New clusters start at the newest.
const (
	Oldest  = 1
	Current = 1
)

var newest uint32 = Current

// Newest returns the newest version that this process supports. That is Current, except after SimulateNext.
func Newest() uint32 { return newest }

// SimulateNext makes the process claim support for the version after Current. Only a build for tests may call it, and
// only during initialization.
func SimulateNext() { newest = Current + 1 }

// CheckReadable returns an error if data that was written under the given version may have an unknown format.
func CheckReadable(version uint32) error {
	if version > newest {
		return fmt.Errorf("a later release of Troupe wrote it at cluster version %d, but this release reads only up "+
			"to version %d", version, newest)
	}
	return nil
}
