package unlock

import (
	"encoding/binary"
	"io"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
)

// A message is a big-endian uint16 length, followed by a jsonfile frame.
const (
	messageMagic   = "dfs-unlock"
	messageVersion = 1
)

// greeting is what an owner says about its store.
type greeting struct {
	Encrypted  bool   `json:"encrypted"`
	Locked     bool   `json:"locked"`
	Wrapped    string `json:"wrapped"`    // the recipient of the durable wrap for this holder; "" if there is none
	Passphrase string `json:"passphrase"` // the recipient of the wrap for the passphrase
}

// reply is a holder's reply to a greeting. At most one field is set.
type reply struct {
	Recipient string `json:"recipient,omitempty"`
	Secret    string `json:"secret,omitempty"`
}

// trade sends a message, and receives the other side's. Messages are small enough for both sides to write first.
func trade[M greeting | reply](conn io.ReadWriter, own M) (other M, _ error) {
	frame, err := jsonfile.Encode(messageMagic, messageVersion, own)
	if err != nil {
		return other, err
	}
	if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(frame))), frame...)); err != nil {
		return other, err
	}
	return receive[M](conn)
}

func receive[M greeting | reply](r io.Reader) (m M, _ error) {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return m, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(r, frame); err != nil {
		return m, err
	}
	if err := jsonfile.Decode(frame, messageMagic, messageVersion, &m); err != nil {
		return m, errors.New(errors.KindOf(err), "a message for unlocking: %w", err)
	}
	return m, nil
}
