// Package system configures Proto.Actor for Troupe. It suppresses log messages below warning level and provides two
// supervision policies: StopFailed, which leaves a failed child's work to its parent, and AlwaysRestart.
package system
