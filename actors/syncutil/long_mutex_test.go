package syncutil

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestVirtualClockAdvancesWhileWaiting would hang with a sync.Mutex.
func TestVirtualClockAdvancesWhileWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m LongMutex
		var holders sync.WaitGroup
		began := time.Now()
		for range 3 {
			holders.Go(func() {
				m.Lock()
				defer m.Unlock()
				time.Sleep(time.Second)
			})
		}
		holders.Wait()
		if elapsed := time.Since(began); elapsed != 3*time.Second {
			t.Errorf("three holders took %v of virtual time", elapsed)
		}
	})
}
