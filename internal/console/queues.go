package console

import "strings"

func (c *Console) pauseQueue(q *request) (string, error) {
	_, err := c.Control.PauseQueue(q.Context(), strings.TrimSpace(q.PostFormValue("queue")), q.by())
	return "/overview?done=waits", err
}

func (c *Console) resumeQueue(q *request) (string, error) {
	return "/overview?done=goes_on", c.Control.ResumeQueue(q.Context(), q.PostFormValue("queue"), q.by())
}
