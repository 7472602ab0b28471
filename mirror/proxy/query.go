package proxy

// UsesMesh reports whether a client on this machine gets a registry's images from the mesh.
func (p *Proxy) UsesMesh(registry string) bool {
	if registry == dockerHub[0] {
		registry = dockerHubAPI
	}
	t, err := parseTarget(registry, "443")
	if err != nil {
		return false
	}
	d, err := p.policy.decide(t, "", "127.0.0.1:0")
	return err == nil && d.action == Mesh
}
