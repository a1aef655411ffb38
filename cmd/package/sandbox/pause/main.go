// Command pause does nothing until it is terminated. It holds the namespaces of a pod in the test cluster, which cannot
// pull Kubernetes's own image for that.
package main

import (
	"os"
	"os/signal"
	"syscall"
)

func main() {
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM, syscall.SIGINT)
	<-terminated
}
