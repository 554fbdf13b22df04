"""The parts of tools/kafka-setups."""
