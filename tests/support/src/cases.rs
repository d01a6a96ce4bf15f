//! Turns a list of cases into tests, so that each is scheduled, timed and reported by itself.

/// `cases!(MODULE, FUNCTION: NAME = CASE, …)` declares a module with a test for each name, which awaits the function
/// with its case.
#[macro_export]
macro_rules! cases {
    ($module:ident, $run:ident: $($name:ident = $case:expr),+ $(,)?) => {
        mod $module {
            #[allow(clippy::wildcard_imports, reason = "the cases are written in the outer module")]
            use super::*;
            $(
                #[tokio::test]
                async fn $name() -> anyhow::Result<()> {
                    $run($case).await
                }
            )+
        }
    };
}
