// Package control defines the cluster's control plane as commands and operators see it: the operations that change the
// cluster, and the status that `troupe cluster status` and the console show. Package member implements the operations.
package control
