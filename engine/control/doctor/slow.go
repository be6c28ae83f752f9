package doctor

// slowFactorMin is the lowest factor of the timeouts that is reported. One hiccup doubles them.
const slowFactorMin = 4

func (d *diagnosis) slowNodes(factor int) {
	if factor >= slowFactorMin {
		d.addf(Note, codeNodesSlow, about(d.node), "this node or its peers respond slowly, so a failover can take %d times as long as usual: "+
			"check the nodes' CPU load and CPU limits, their disks and the network", factor)
	}
}
