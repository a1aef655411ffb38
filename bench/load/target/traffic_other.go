//go:build !linux

package target

import "errors"

func tcpSockets() ([]tcpSocket, error) {
	return nil, errors.New("the counters of other processes' sockets can be read only on Linux")
}
