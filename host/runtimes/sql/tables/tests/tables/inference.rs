//! Columns and options are inferred from samples of files.

use millrace_formats::sample::SampledFile;

use crate::harness::table;

/// Returns the schema, the added options and the warnings, or the error. In `files`, `~` ends a line, `&` ends a file, and
/// `@` begins a file that a sink has written. `…` stands for the middle of a file, which is not sampled.
fn infer(format: &str, options: &str, files: &str) -> String {
    let file = |(number, text): (usize, &str)| {
        let name = if text.starts_with('@') { "part" } else { "in" };
        let lines = text.trim_start_matches('@').replace('~', "\n");
        let (text, ending) = lines.split_once('…').unwrap_or((&lines, ""));
        SampledFile { path: format!("/{name}-{number}"), text: text.to_owned(), ending: ending.to_owned() }
    };
    let sample: Vec<_> = files.split('&').enumerate().map(file).collect();
    let declared = table(&[], &format!("connector=filesystem path=/in format={format} {options}"));

    match sql_tables::infer(&declared, &sample) {
        Ok(found) => {
            let options: Vec<_> = found.options.iter().map(|(key, value)| format!("{key}={value}")).collect();
            let warnings = if found.warnings.is_empty() { "no warning".to_owned() } else { found.warnings.join(" ") };
            format!("({}) {} {warnings}", found.schema.replace('`', ""), options.join(" "))
        }
        Err(error) => error.message,
    }
}

/// Each line is `FILES [WITH OPTIONS] => PART [AND PART]`, where the result must contain each part.
fn check(format: &str, cases: &str) {
    let mut wrong = Vec::new();
    for case in cases.trim().lines() {
        let (input, expected) = case.trim().split_once(" => ").unwrap();
        let (files, options) = input.split_once(" WITH ").unwrap_or((input, ""));
        let found = infer(format, options, files);
        if !expected.split(" AND ").all(|part| found.contains(part)) {
            wrong.push(format!("{input} => {found}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_header_and_the_syntax_of_csv_are_detected() {
    check(
        "csv",
        r#"
        a,b~x,1 => (a STRING, b BIGINT) AND header=true AND exact-values=true
        x,1.5~y,2 => (column0 STRING, column1 DOUBLE) AND header=false
        a|b~x|y => (a STRING, b STRING) AND delimiter=|
        a,b~x,y WITH csv.header=false => (column0 STRING, column1 STRING)
        1,5;2,5~3,5;4,5 => (column0 DOUBLE, column1 DOUBLE) AND delimiter=;
        ,a,a~0,1,2 => (column0 BIGINT, a BIGINT, a_1 BIGINT)
        Sales in May~a;b~x;1~y;2 => (a STRING, b BIGINT)
        Sales in May~a;b~x;y => 'csv.skip-lines'
        # by Ann, Bo, Cy~a,b~1,2~3,4 => (a BIGINT, b BIGINT)
        Sales,~a,b~1,2~3,4 => could be a title or the header
        Sales,~a,b~1,2~3,4 WITH csv.skip-lines=1 => (a BIGINT, b BIGINT)
        ,score~ann,DNF~bob,3~cy,4 WITH csv.header=true => (column0 STRING, score STRING)
        1,ann,unknown~2,bob,30~3,cy,40 => could be a header or data
        land,2019,total~de,1,2 => (land STRING, 2019 BIGINT, total BIGINT)
        1,2~3,4~5,6,7 WITH csv.short-rows=pad => (column0 BIGINT, column1 BIGINT, column2 BIGINT)
        a,b~1,2&a,A,b~3,4,5 => differ only in letter case
        #id,name~1,x~2,y => (#id BIGINT, name STRING)
        x,,~y,1,late~z,2,3~w,3,4 WITH csv.header=true => (x STRING, column1 BIGINT, column2 STRING)
        ann,,~bob,1,2.5~cy,2,3.5 => could be a header or data
        ann,paris,NA~bob,rome,1 => could be a header or data
        ,name~0,ann~1,bob => (column0 BIGINT, name STRING)
        a,b~1,2~a,b,c,d~1,2,3,4~5,6,7,8~9,1,2,3 => 'csv.skip-lines'
        a,b~1,2~a,b,c,d~1,2,3,4~5,6,7,8~9,1,2,3 WITH csv.skip-lines=2 => (a BIGINT, b BIGINT, c BIGINT, d BIGINT)
        a,b~1,2~1,2,3~1,2,3~1,2,3 => 'csv.extra-fields' = 'ignore'
        a~-007~5 => (a STRING)
        a;b~1~2~3~4;x => (a BIGINT, b STRING) AND delimiter=;
        a|b~1~2 WITH csv.short-rows=pad => (a BIGINT, b STRING) AND delimiter=|
        "a;b"~1~2 => (a;b BIGINT) AND delimiter=,
        a~x;y~z => (a STRING) AND delimiter=,
        a~1~~2 => empty-rows=keep
        a,b~"5" pipe",x~6,1 => (a STRING, b STRING)
        land,2019,2020~de,1,2 => could be a header or data
        a,b~"x~y",1 => (a STRING, b BIGINT)
        a,b~"x\"y",1 => escape-character=\
        'x','1'~'y','2' => (column0 STRING, column1 BIGINT) AND quote-character='
        a,b~1,2,~3,4, => (a BIGINT, b BIGINT) AND extra-fields=ignore-empty
        a~1&b,A~x,1.5 => (a DOUBLE, b STRING) AND missing-columns=null
        a~1&b~2 => shares no column
        ${secret:A}~1 => contains '${'
        ~ => no records
        "#,
    );
}

#[test]
fn a_file_is_read_as_it_was_meant_or_gives_a_warning() {
    check(
        "csv",
        r#"
        name,town~Ada,Paris~Bo,Leeds => (name STRING, town STRING) AND no warning
        Name,Town~Ada,Paris&Name,Town~Bo,Leeds => (Name STRING, Town STRING) AND no warning
        Ada,Paris~Bo,Leeds => could be a row
        Ada,Paris~Bo,Leeds WITH csv.header=false => no warning
        @Ada,Paris~Bo,Leeds => could be a row
        @Ada,Paris~Bo,Paris => header=false AND could be a header
        @guest,home~user1,cart~user2,pay => could be a row
        @1,10;20~2,30;40 => (column0 BIGINT, column1 STRING) AND ';' fits them too
        @ada,1;2~bob,3;4 WITH csv.header=false => (column0 STRING, column1 STRING) AND ';' fits them too
        @Ada,Paris~Bo,Leeds&@Cy,Rome => header=false AND no warning
        @Ada,Paris => header=false
        @name,town~Ada,Paris~Bo,Paris&@name,town~Cy,Rome => (name STRING, town STRING) AND no warning
        Tee;1,50~Milch;2,75 => (column0 STRING, column1 DOUBLE) AND delimiter=; AND no warning
        Tee;Bio;1,50~Milch;Bio;2,75 => (column0 STRING, column1 STRING, column2 DOUBLE)
        Lee, Ann;Rome~Ray, Bo;Oslo WITH csv.header=false => ';' fits them too
        game,score~a,2:1~b,3:10 => (game STRING, score STRING)
        id,item~1,tea~,~, => header=true no warning
        id,item~1,tea~,~2,milk => empty-rows=keep AND 'csv.empty-rows' to 'skip'
        @id,item~1,tea~,~2,milk => empty-rows=keep AND no warning
        1,tea~2,milk~, => rows of NULLs
        Staff,~name,town~Ada,Paris => could be a title
        ,name~0,ann~1,bob => no warning
        Sales,May,~id,item,price~1,tea,2~2,milk,3 WITH csv.header=true => a second header
        item,price~tea,2~milk,3~Total,5 => has the label 'Total' AND 'csv.skip-prefix' = 'Total,'
        item,price~Total Recall,2~milk,3~Total,5 WITH csv.skip-prefix=Total, => no warning
        id,item,price~1,tea,2~,Total,2~,Average,2 => 'csv.skip-prefix' = ',Total,'
        item,price~tea,2~milk,3~,5 => could be a total
        item,price~tea,2~milk,3…jam,4~Total,900 => has the label 'Total' AND 'csv.skip-prefix' = 'Total,'
        item,price~tea,2~milk,3…jam,4~Total,900 WITH csv.skip-prefix=Total, => no warning
        item,price~tea,2~milk,3…jam,4~,900 => could be a total
        item,price~tea,2~,3~milk,3…jam,4~,900 => no warning
        item,price~tea,2~milk,3…jam,cheap => (item STRING, price BIGINT) AND no warning
        item,price~tea,2~milk,3~,4 => no warning
        "#,
    );
}

#[test]
fn numbers_and_dates_that_become_text_give_a_warning() {
    check(
        "csv",
        r#"
        id,a~1,12 kg~2,1.5 kg => (id BIGINT, a STRING) AND set 'csv.fields.a.number-units' = 'kg'
        id,a~1,12 kg~2,1.5 kg WITH csv.fields.a.number-units=kg => (id BIGINT, a DOUBLE) AND no warning
        id,a~1,"$1,200"~2,$5 => 'csv.fields.a.number-units' = '$' and 'csv.fields.a.thousands-separator' = ','
        id;a~1;1,50 €~2;2,75 € => '€' and 'csv.fields.a.thousands-separator' = '.'
        id,a~1,1 200~2,15 => set 'csv.fields.a.thousands-separator' = ' '
        id;a~1;950,50~2;1 200,25 => set 'csv.fields.a.decimal-separator' = ','
        id;a~1;9,50 €~2;1 200,00 € => '€' and 'csv.fields.a.decimal-separator' = ','
        id,a~1,1'200.50~2,9.25 => set 'csv.fields.a.thousands-separator' = ''''
        id,a~1,12 minutes~2,9 minutes => 'csv.fields.a.number-units' = 'minutes'
        id;a~1;kr 12,50~2;kr 9,00 => 'csv.fields.a.number-units' = 'kr'
        id,a~1,12 kg~2,900 g => are amounts
        id,a~1,12 kg~2,9 kg~3,unknown => are amounts
        id,a~1,+12~2,-9 => are amounts
        id,a,b~1,12A,+4930123~2,14C,+331234~3,9D,+44123~4,7F,+1555 => no warning
        id,a~1,1-May-26~2,12-Jun-26 => 'csv.fields.a.date-format'
        id,a~1,1-May-26~2,12-Jun-26 WITH csv.fields.a.date-format=d-MMM-yy => (id BIGINT, a DATE) AND no warning
        id,a~1,5~2,6~3,unknown => 'unknown' stands for a missing value
        id,a~1,2026-01-31~2,2026-02-01~3,open => look like dates
        id,a~1,13/2/2026~2,2/13/2026 => 'csv.fields.a.date-format'
        id,a,b,c,d,e~1,A12,12 Main St,007,10.0.0.1,1.2.3~2,A13,3 Hill Rd,12,10.0.0.2,1.2.4 => no warning
        "#,
    );
    check(
        "json",
        r#"
        {"a":"12%"}~{"a":"7%"} => 'json.fields.a.number-units' = '%'
        {"a":1}~{"a":"2"} => both strings
        {"a":"1"}~{"a":"2"} => no warning
        "#,
    );
}

#[test]
fn a_quoted_name_keeps_its_line_ending() {
    assert!(infer("csv", "", "a,\"b\r~c\"\r~1,2\r~").contains("b\r\nc BIGINT"));
}

#[test]
fn a_type_holds_all_sampled_values() {
    check(
        "csv",
        r#"
        a,b,c,d~007,yes,F,~8,no,F, => (a STRING, b BOOLEAN, c STRING, d STRING)
        a,b~12345678901234567890,12345678901234567.89 => (a DECIMAL(38, 0), b DECIMAL(38, 2))
        a,b,c~99999999999999.99,0.10000000000000001,0.30000000000000004 => (a DECIMAL(38, 2), b DOUBLE, c DOUBLE)
        a~NO~NO => (a STRING)
        a~9007199254740993~0.5 => (a DECIMAL(38, 1))
        a,b~1,NA~NA,DE~?,FR => (a BIGINT, b STRING) AND fields.a.null-values=NA;?
        a~1~NA WITH csv.null-values= => (a STRING)
        a,b,c~2026-01-31,2026-01-31 00:00:00,08:00 => (a DATE, b TIMESTAMP(3), c TIME(0))
        a~2026-01-31T08:00:00.123456Z => (a TIMESTAMP_LTZ(6))
        a,b~20260131,20260131 WITH csv.fields.b.date-format=yyyyMMdd => (a BIGINT, b DATE)
        a,b~1.2.10,"1,2" => (a STRING, b STRING)
        "#,
    );
}

#[test]
fn a_column_has_one_notation_or_an_error_names_the_option() {
    check(
        "csv",
        r#"
        a,b~1/2/2026,1/2/2026~13/2/2026,2/13/2026 => a.date-format=d/M/yyyy AND b.date-format=M/d/yyyy
        a~13/2/2026~2/13/2026 => (a STRING)
        a~1/2/2026 8:00 => 'csv.fields.a.date-format' = 'd/M/yyyy' or 'csv.fields.a.date-format' = 'M/d/yyyy'
        a~1/2/2026 8:00 WITH csv.fields.a.date-format=d/M/yyyy => (a TIMESTAMP(3))
        a~13/2/2026 08:00:00~13/2/2026 09:00:00.123456 => (a TIMESTAMP(6)) AND a.date-format=d/M/yyyy
        a~1/2/2026 08:00~1/2/2026 99:00 => (a STRING)
        a~31-01-26 => 'd-M-yy' AND 'yy-MM-dd'
        a~"1,234" => 'csv.fields.a.decimal-separator' = ',' or 'csv.fields.a.thousands-separator' = ','
        a~"1,234" WITH csv.thousands-separator=, => (a BIGINT)
        a~"1,234" WITH csv.fields.a.decimal-separator=, => (a DOUBLE)
        a~"1,234"~"1,234,567" => (a BIGINT) AND a.thousands-separator=,
        a;b~1.234;1,5 => 'csv.fields.a.thousands-separator' = '.'
        a;b~1.234;1.5 => (a DOUBLE, b DOUBLE)
        "#,
    );
}

#[test]
fn json_fields_are_merged_at_every_depth() {
    check(
        "json",
        r#"
        {"a":1,"b":null}~{"c":"7","a":1.5}~{"a":NaN}~{"broken => (a DOUBLE, b STRING, c STRING)
        {"a":[{"b":true}]}&{"a":[{"c":"13.2.2026"}]} => (a ARRAY<ROW<b BOOLEAN, c DATE>>) AND a.c.date-format=d.M.yyyy
        {"a":1,"b":[],"c":{}}~{"a":[1]} => (a STRING, b ARRAY<STRING>, c MAP<STRING, STRING>)
        {"a":1,"b":1}~{"a":"N/A","b":"2"} => (a BIGINT, b STRING) AND a.null-values=N/A
        {"a":"1/2/2026"} => 'json.fields.a.date-format'
        {"a.b":"13/01/2020","a":{"b":"01/13/2020"}} => share the option 'json.fields.a.b.date-format'
        [1,2] => not JSON objects
        "#,
    );
}

#[test]
fn mixed_line_endings_are_not_inferred_as_one_wide_record() {
    for files in ["a,b\r1,2\r3,4~", "a,b\rx,y~", "a,b~1,2~3,4~5,6&a,b\r1,2~"] {
        assert!(infer("csv", "", files).contains("carriage returns"), "{files:?}");
    }

    let quoted = infer("csv", "", "\"a\r~b\",c\r~1,\"x\ry\"\r~");
    assert!(quoted.contains("c STRING"), "{quoted}");
}
