package sim

// loseFirstZone cuts the power of every machine in the first machine's zone. Every key must stay available.
func loseFirstZone(c *cluster) {
	l, _, ok := c.withProbes()
	if !ok {
		return
	}
	for _, m := range c.running() {
		if m.zone == c.machines[0].zone {
			c.cutPower(m)
		}
	}
	c.expectProbes(l)
	c.restartStopped()
}
