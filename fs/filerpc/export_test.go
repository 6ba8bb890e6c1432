package filerpc

import "dfs/internal/net/answers"

// Answers is the memory that answers to Read take.
func (s *Server) Answers() *answers.Memory { return s.answers }

// ForgetHandles does to every client what the end of Options.Grace does to one that is away.
func (s *Server) ForgetHandles() {
	s.mu.Lock()
	var open []*handle
	for _, c := range s.clients {
		open = append(open, c.all()...)
		clear(c.handles)
		c.session = nil
	}
	s.mu.Unlock()
	s.release(open)
}
