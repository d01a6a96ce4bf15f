//! What Flink's answers in `cases/scalar_*` cannot show: errors, limits, intended differences, and odd input.

mod answers;
mod extremes;
mod manual;
mod zones;
