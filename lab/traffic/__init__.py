"""The parts of `lab/shapes`."""
