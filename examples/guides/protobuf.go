package main

import (
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Proto stores a protobuf message with protojson.
type Proto[M proto.Message] struct{ Message M }

func (p Proto[M]) MarshalJSON() ([]byte, error) { return protojson.Marshal(p.Message) }

func (p *Proto[M]) UnmarshalJSON(data []byte) error {
	p.Message, _ = p.Message.ProtoReflect().New().Interface().(M)
	return protojson.Unmarshal(data, p.Message)
}
