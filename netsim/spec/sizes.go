package spec

import "github.com/meshd-project/meshd/internal/meshsize"

// Sizes returns the sizes at which the nodes of the scenario count their mesh as small or large.
func (s *Scenario) Sizes() meshsize.Sizes {
	if s.Mesh.Lowered {
		return meshsize.Lowered()
	}
	return meshsize.Default()
}

// LowerSizes sets Mesh.Lowered, and lowers those other fields of Mesh that the file leaves out.
func (s *Scenario) LowerSizes() {
	s.Mesh.Lowered = true
	if !s.Given("mesh.small") {
		s.Mesh.Small = s.Sizes().Roster
	}
	if !s.Given("mesh.contacts") {
		s.Mesh.Contacts = s.Sizes().Contacts
	}
}
