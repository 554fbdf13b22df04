"""The parts of tools/kafka-reach."""
