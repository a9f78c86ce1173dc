package agent

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// NextMessage is the signal that a conversation waits for after each answer. Address it to the task,
// because a long conversation continues in a new run.
const NextMessage workflow.Signal[UserMessage] = "message"

// UserMessage is the data of [NextMessage].
type UserMessage struct {
	Text   string  `json:"text,omitempty"`
	Images []Image `json:"images,omitempty"`
	// End finishes the task, after the answer to Text and Images if there are any.
	End bool `json:"end,omitempty"`
	// Interrupt withdraws the agent's unsent calls and open questions, and cancels its sub-agents. The model
	// reads this message, and any unread ones before it, in its next request.
	Interrupt bool `json:"interrupt,omitempty"`
}

// UnmarshalJSON rejects an invalid message, so that the conversation waits for the next one.
func (m *UserMessage) UnmarshalJSON(data []byte) error {
	type fields UserMessage
	if err := decodeStrictly(data, (*fields)(m)); err != nil {
		return err
	}
	// The decoder also accepts the key "Interrupt". The database would not see that as an interrupt, and would keep
	// sending the run's calls.
	var v validator
	v.require(!m.Interrupt || object(data)["interrupt"] != nil, "interrupt", "must be written in lower case")
	return errors.Join(append(v.errs, m.Validate())...)
}

// Validate returns a [*protocol.FieldError] for each mistake, joined.
func (m UserMessage) Validate() error {
	var v validator
	v.require(m.End || !m.isEmpty(), "text", "is required, unless the message has images or ends the conversation")
	v.checkImages("images", m.Images)
	return errors.Join(v.errs...)
}

func (m UserMessage) isEmpty() bool { return strings.TrimSpace(m.Text) == "" && len(m.Images) == 0 }

// EarlierMessage is an element of [Input.Messages].
type EarlierMessage struct {
	// Role is [RoleUser] or [RoleAssistant].
	Role    Role   `json:"role"`
	Content string `json:"content,omitempty"`
	// Images belong to a user's message.
	Images []Image `json:"images,omitempty"`
}

// imageTypes are the formats that all providers accept.
var imageTypes = []string{"image/png", "image/jpeg", "image/gif", "image/webp"}

// checkOpening checks the messages that a task starts with.
func (v *validator) checkOpening(in Input) {
	endsWithUser := len(in.Messages) > 0 && in.Messages[len(in.Messages)-1].Role == RoleUser
	v.require(strings.TrimSpace(in.Prompt) != "" || len(in.Images) == 0 && (endsWithUser || in.Conversation), "input.prompt", "is required")
	v.checkMessages("input", in)
}

func (v *validator) checkMessages(path string, in Input) {
	v.require(in.continued == nil, path+".continued", "is set by the agent; give earlier messages in messages")
	v.checkImages(path+".images", in.Images)
	for i, m := range in.Messages {
		field := fmt.Sprintf("%s.messages[%d]", path, i)
		v.require(m.Role == RoleUser || m.Role == RoleAssistant, field+".role", "must be user or assistant; put a system prompt in system")
		v.require(strings.TrimSpace(m.Content) != "" || len(m.Images) > 0, field+".content", "is required")
		v.require(m.Role != RoleAssistant || len(m.Images) == 0, field+".images", "belong to a user's message")
		v.checkImages(field+".images", m.Images)
	}
	for _, name := range slices.Sorted(maps.Keys(in.Agents)) {
		field := path + ".agents." + name
		v.require(!in.Agents[name].Conversation, field+".conversation", "is not possible for a sub-agent")
		v.checkMessages(field, in.Agents[name])
	}
}

func (v *validator) checkImages(path string, images []Image) {
	for i, image := range images {
		field := fmt.Sprintf("%s[%d]", path, i)
		if image.URL != "" {
			u, err := url.Parse(image.URL)
			v.require(err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "", field+".url", "must begin with http:// or https://; give other images as media_type and data")
			v.require(image.MediaType == "" && image.Data == "", field, "has either url, or media_type and data")
			continue
		}
		_, err := base64.StdEncoding.Strict().DecodeString(image.Data)
		v.require(slices.Contains(imageTypes, image.MediaType), field+".media_type", "must be one of "+strings.Join(imageTypes, ", "))
		v.require(image.Data != "" && err == nil && !strings.ContainsAny(image.Data, "\r\n"), field+".data", "must be base64 on one line")
	}
}
