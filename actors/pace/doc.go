// Package pace slows down background work, such as a snapshot, while a node is busy with clients.
package pace
