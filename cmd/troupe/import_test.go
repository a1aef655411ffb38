package main

import "testing"

func TestImportFromOwnNodeIsRefused(t *testing.T) {
	port := startTestNode(t, nil)
	expectText(t, "is a node of this cluster", "import", "redis://127.0.0.1:"+port, "--yes", "--port", port)
	expectText(t, "No import is in progress.", "import", "stop", "--port", port)
}
